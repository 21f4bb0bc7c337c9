package atomicfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// The old text is kept, an older one goes, and the new file has its own mode.
func TestSave(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "cluster.conf")
	for i, text := range []string{"one", "two", "three"} {
		if i == 1 {
			if err := os.Chmod(path, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if err := Save(path, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	alone(t, dir, "cluster.conf", "cluster.conf.old")
	if got, old := content(t, path), content(t, path+".old"); got != "three" || old != "two" {
		t.Errorf("files hold %q and %q; want three, two", got, old)
	}
	if m := mode(t, path); m != 0o640 {
		t.Errorf("mode = %o, want 640", m)
	}
}

func TestSaveKeepsTheModeOfTheOld(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cluster.conf")
	if err := os.WriteFile(path, []byte("one"), 0o604); err != nil {
		t.Fatal(err)
	}
	if err := Save(path, []byte("two")); err != nil {
		t.Fatal(err)
	}
	if m := mode(t, path+".old"); m != 0o600 {
		t.Errorf("mode of the old file = %o, want 600: its own, without the access of others", m)
	}
}

// What cannot be saved leaves the old text where it was.
func TestSaveFailsWhole(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "cluster.conf")
	if err := os.WriteFile(path, []byte("one"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(path+".old", "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, ok := Save(path, []byte("two")).(*BackupError); !ok {
		t.Error("Save did not say that the old text cannot be kept")
	}
	if got := content(t, path); got != "one" {
		t.Errorf("file holds %q, want one", got)
	}
	alone(t, dir, "cluster.conf", "cluster.conf.old")
	if _, ok := Save(path+".old", []byte("two")).(*BackupError); !ok {
		t.Error("Save took a folder for a file")
	}
	if err := Save(filepath.Join(dir, "none", "cluster.conf"), []byte("two")); err == nil {
		t.Error("Save wrote into a folder that is not there")
	}
}

// A group that root has given the file to can read it after an edit, too.
func TestSaveKeepsTheGroup(t *testing.T) {
	prereq.System(t)
	file := filepath.Join(t.TempDir(), "cluster.conf")
	if err := os.WriteFile(file, nil, 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(file, 0, 4711); err != nil {
		t.Fatal(err)
	}
	if err := Save(file, []byte("<cluster/>")); err != nil {
		t.Fatal(err)
	}
	fi, err := os.Stat(file)
	if err != nil || fi.Sys().(*syscall.Stat_t).Gid != 4711 {
		t.Errorf("%+v, %v; want group 4711", fi, err)
	}
}

func TestSaveReplacesNoFIFO(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, ok := Save(fifo, []byte("<cluster/>")).(*BackupError); !ok {
		t.Error("Save took a FIFO for a file")
	}
	if fi, err := os.Stat(fifo); err != nil || fi.Mode().Type() != os.ModeNamedPipe {
		t.Errorf("the FIFO is now %v, %v", fi, err)
	}
}

func TestBackupWithoutHardLinksLeavesTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cluster.conf")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := keep(path, func(_, _ string) error { return os.ErrPermission }); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{path, path + ".old"} {
		text, _ := os.ReadFile(name)
		if fi, err := os.Stat(name); err != nil || string(text) != "old" || fi.Mode() != 0o600 {
			t.Errorf("%s has %q, %v; want the old text with mode 0600", name, text, err)
		}
	}
}
