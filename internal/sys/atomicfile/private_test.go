package atomicfile

import (
	"errors"
	"os"
	"testing"
)

func TestOthersLoseAccess(t *testing.T) {
	text := []byte("new")
	for name, write := range map[string]func() error{
		"WriteFile": func() error { return WriteFile("c", text, 0o640) },
		"Save":      func() error { return Save("c", text) },
		"Activate":  func() error { return Disk{}.Activate("c", text) },
		"Stage": func() error {
			staged, err := Disk{}.Stage("c", text)
			return errors.Join(err, os.Rename(staged, "c"))
		},
	} {
		t.Chdir(t.TempDir())
		if err := errors.Join(os.WriteFile("c", nil, 0o600), os.Chmod("c", 0o644), write()); err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{"c", "c.old"} {
			if fi, err := os.Stat(file); err == nil && fi.Mode() != 0o640 {
				t.Errorf("after %s, %s has mode %o; want 640", name, file, fi.Mode())
			}
		}
	}
}
