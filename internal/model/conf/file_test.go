package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A FIFO and a device are neither waited for nor read.
func TestIrregularFiles(t *testing.T) {
	dir := t.TempDir()
	fifo := filepath.Join(dir, "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{fifo, "/dev/full"} {
		if text, err := ReadFile(path); !errors.Is(err, ErrIrregular) {
			t.Errorf("ReadFile(%s) = %q, %v", path, text, err)
		}
	}
	if _, err := ReadFile(dir); !errors.Is(err, syscall.EISDIR) {
		t.Errorf("a folder: %v", err)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := ReadFile(file); string(text) != "text" || err != nil {
		t.Errorf("a file: %q, %v", text, err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err = w.WriteString("piped"); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	if text, err := ReadFile(fmt.Sprint("/dev/fd/", r.Fd())); string(text) != "piped" || err != nil {
		t.Errorf("a pipe of the caller: %q, %v", text, err)
	}
}
