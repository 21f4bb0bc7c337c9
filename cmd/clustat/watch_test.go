package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// changing is a fake cmand whose cluster changes twice, and which then ends.
type changing struct{ wire.Backend }

func (changing) Status(context.Context) (cluster.Status, error) { return standing("node1"), nil }

func (changing) Watch(_ context.Context, emit func(wire.Event) error) error {
	for i, name := range []string{"node1", "node1", "node2"} { // the second is a migration's progress
		if err := emit(wire.Event{Status: standing(name), Migrations: make([]cluster.Migration, i%2)}); err != nil {
			return err
		}
	}
	return errors.New("enough")
}

// standing is a cluster of one member.
func standing(name string) cluster.Status {
	return cluster.Status{Quorate: true, ConfigReadable: true, Manager: cluster.Manager{Running: true},
		Members: []cluster.Member{{Name: name, ID: 1, Configured: true, Known: true, Online: true}}}
}

func TestWatchShowsEachChange(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- (&server.Server{Backend: changing{}}).Serve(ctx, l) }()
	t.Setenv("CMAND_SOCKET", path)

	var stdout, stderr bytes.Buffer
	c := fixed()
	c.stdout, c.stderr = &stdout, &stderr
	if status := c.run(t.Context(), []string{"clustat", "--watch"}); status != 1 {
		t.Errorf("exit status %d when cmand ends; want 1", status)
	}
	if got := strings.Count(stdout.String(), "Member Status: Quorate"); got != 2 {
		t.Errorf("shown %d times; want 2:\n%s", got, stdout.String())
	}
	if !strings.Contains(stdout.String(), " node2 ") || !strings.Contains(stderr.String(), "Could not connect to CMAN") {
		t.Errorf("stdout %q, stderr %q", stdout.String(), stderr.String())
	}
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

func TestLostOutput(t *testing.T) {
	wiretest.Serve(t, changing{}, false)
	wiretest.FullDisk(t, run, []string{"clustat", "clustat -x", "clustat --json", "clustat -I", "clustat -i 1", "clustat --watch", "clustat --check"}, "clustat -Q")
	_, closed := io.Pipe()
	closed.Close()
	if status := (&command{stdout: closed}).checkResult(checkOK, "", ""); status != int(checkUnknown) {
		t.Errorf("a lost OK has exit status %d; want UNKNOWN", status)
	}
}
