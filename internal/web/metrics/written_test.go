package metrics

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// The metrics are printed, or replace a file; a device stays one.
func TestWriteMetrics(t *testing.T) {
	from := prometheus.NewRegistry()
	from.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "here"}))
	const want = "\nhere 0\n"
	var out bytes.Buffer
	if err := Write(&out, "", from); err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("printed %q, %v", &out, err)
	}
	file, pipe := filepath.Join(t.TempDir(), "file"), filepath.Join(t.TempDir(), "pipe")
	if err := Write(nil, file, from); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(file); err != nil || !strings.HasSuffix(string(text), want) {
		t.Errorf("the file has %q, %v", text, err)
	}
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := Write(nil, pipe, from); err != nil {
		t.Error(err)
	}
	text := make([]byte, 1000)
	if n, err := reader.Read(text); err != nil || !strings.HasSuffix(string(text[:n]), want) {
		t.Errorf("the pipe had %q, %v", text[:n], err)
	}
}
