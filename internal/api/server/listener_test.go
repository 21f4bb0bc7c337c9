package server

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
)

// The check for a deleted socket can run just after Close has removed the file.
func TestClosedListenerLeavesNoSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := Listen(path)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if err := l.open(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("open after Close = %v; want net.ErrClosed", err)
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Lstat after Close = %v; want no file", err)
	}
}
