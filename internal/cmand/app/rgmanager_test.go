package app

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestManagerAtBoot(t *testing.T) {
	dir := t.TempDir()
	m := manager{filepath.Join(dir, "run"), filepath.Join(dir, "stamp"), filepath.Join(dir, "wants")}
	do := func(errs ...error) {
		t.Helper()
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
			t.Fatal(errs[i])
		}
	}
	want := func(when string, stopped bool) {
		t.Helper()
		if got := m.begin(); got != stopped {
			t.Errorf("%s: stopped = %v; want %v", when, got, stopped)
		}
	}
	do(os.Mkdir(m.enabled, 0o755), os.WriteFile(filepath.Join(dir, unit), nil, 0o644), os.WriteFile(filepath.Join(dir, managerUnit), nil, 0o644))
	want("nothing is enabled", false)
	do(os.Remove(m.file), os.Symlink(filepath.Join(dir, unit), filepath.Join(m.enabled, unit)))
	want("cmand was enabled after its first start, and then came chkconfig rgmanager off", true)
	do(os.Remove(m.file), os.Remove(m.stamp))
	want("release 0.12 has enabled cmand", false)
	do(m.store(true))
	want("a restart after a stop", true)
	do(os.Remove(m.file))
	want("the next boot", false)
	do(os.Remove(filepath.Join(m.enabled, managerUnit)))
	want("a restart after chkconfig rgmanager off", false)
	do(os.Remove(m.file))
	want("a boot after chkconfig rgmanager off", true)
}

func TestGuestsOfAnAbsentHost(t *testing.T) {
	running, names, err := parseGuests("guest=a b\x00<domstatus><domain><name>a b</name></domain></domstatus>\x00guest=auto\x00")
	if err != nil || len(running) != 1 || !slices.Equal(names, []string{"a b", "auto"}) {
		t.Errorf("got %v, %q, %v", running, names, err)
	}
	if _, _, err := parseGuests("<domstatus><domain>"); err == nil {
		t.Error("a truncated status file counts as an answer")
	}
}
