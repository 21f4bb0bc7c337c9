package main

import (
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestOthersCannotReadWhatIsWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", ".")
	defer syscall.Umask(syscall.Umask(0o022))
	const text = `<cluster config_version="1" name="a"><clusternodes/></cluster>`
	for _, name := range []string{"copy", "linked", "host"} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	// The host has a pending edit, which the next write saves.
	if err := errors.Join(os.Link("linked", "second"), os.WriteFile(conf.PendingEditFile("host"), []byte(sum(text)), 0o640),
		here("host").install(t.Context(), "<cluster/>")); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"-f new --createcluster a", "-b -f copy --addnode n1", "-f linked --addnode n1"} {
		if status := run(strings.Fields("ccs "+line), io.Discard, io.Discard); status != 0 {
			t.Errorf("%s: exit status %d", line, status)
		}
	}
	files := readTree(t, ".", "")
	for name, file := range files {
		if !strings.HasPrefix(file, "0640") {
			t.Errorf("%s has mode %.4s; want 0640", name, file)
		}
	}
	if files[conf.ReplacedEditFile("host")] == "" || files[".ccs/backup/cluster.conf.@TIME@"] == "" {
		t.Errorf("a copy is missing: %q", files)
	}
}
