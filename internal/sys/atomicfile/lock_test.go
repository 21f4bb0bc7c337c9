package atomicfile

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLock(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "cluster.conf")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	unlock, err := Lock(t.Context(), file)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := Lock(ctx, link); err == nil {
		t.Error("a file is locked twice")
	}
	first := unlock
	time.AfterFunc(50*time.Millisecond, func() { // the editor ends as editors do
		if err := WriteFile(file, []byte("new"), 0o600); err != nil {
			t.Error(err)
		}
		first()
	})
	unlock, err = Lock(t.Context(), link)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Lock(ctx, file); err == nil {
		t.Error("the lock is that of the file before")
	}
	unlock()
	if unlock, err = Lock(t.Context(), filepath.Join(dir, "none", "cluster.conf")); err != nil {
		t.Errorf("a folder that is not there: %v", err)
	} else {
		unlock()
	}
}
