package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

func TestAddedGuestWithoutACPIIsNamed(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		json.NewEncoder(w).Encode(cluster.VMDetails{NoACPI: r.URL.Query().Get("service") == "vm:old"})
	})}
	go server.Serve(listener)
	defer server.Shutdown(context.Background())
	var stderr strings.Builder
	c := &command{stderr: &stderr, terminal: true, added: addition{wire.New(socket), []string{"vm:new", "vm:old"}}}
	c.reportAdded(t.Context())
	if got := stderr.String(); strings.Count(got, "no ACPI") != 1 || !strings.Contains(got, "vm:old has no ACPI") || !strings.Contains(got, "virt-xml old ") {
		t.Errorf("ccs says %q; want one warning about vm:old, with its remedy", got)
	}
}
