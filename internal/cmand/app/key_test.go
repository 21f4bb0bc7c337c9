package app

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/conf"
)

type fakeKeyedRing struct {
	keyedRing
	key            func() ([]byte, error)
	staged, loaded []byte
}

func (r *fakeKeyedRing) Key() ([]byte, error)      { return r.key() }
func (r *fakeKeyedRing) StageKey(key []byte) error { r.staged = key; return nil }
func (r *fakeKeyedRing) LoadKey() error            { r.loaded, r.staged = r.staged, nil; return nil }

func TestOnlyTheAnnouncedKeyIsLoaded(t *testing.T) {
	ring := &fakeKeyedRing{}
	ring.key = func() ([]byte, error) { return ring.loaded, nil }
	k, sum := newRingKey(ring, filepath.Join(t.TempDir(), "authkey")), daemon.KeySum([]byte("new"))
	if err := k.Store([]byte("other")); err != nil || k.Stage(sum) == nil {
		t.Errorf("another key is staged; Store = %v", err)
	}
	if err := errors.Join(k.Store([]byte("new")), k.Stage(sum), k.Load(sum), k.Load(sum)); err != nil || string(ring.loaded) != "new" {
		t.Errorf("after a repeated Load, corosync has %q: %v", ring.loaded, err)
	}
}

func TestRingKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "authkey")
	content := func(name string) string {
		b, _ := os.ReadFile(name) // none is empty
		return string(b)
	}
	used := []byte("name")
	var broken error
	k := newRingKey(&fakeKeyedRing{key: func() ([]byte, error) { return used, broken }}, file)
	state := func(what string, err error, kept, waits string) {
		t.Helper()
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if got := []string{content(file), content(pendingKey(file))}; got[0] != kept || got[1] != waits {
			t.Errorf("%s: kept and waiting are %q; want %q, %q", what, got, kept, waits)
		}
		if a, b, err := k.Sums(); err != nil || (a == "") != (kept == "") || (b == "") != (waits == "") || a != "" && a == b {
			t.Errorf("%s: sums %q, %q, %v", what, a, b, err)
		}
		for _, name := range []string{file, pendingKey(file)} {
			if fi, err := os.Stat(name); err == nil && fi.Mode().Perm() != 0o400 {
				t.Errorf("%s: %s has mode %v; want 0400", what, name, fi.Mode())
			}
		}
	}
	keep := func(want bool) error {
		t.Helper()
		kept, err := k.Keep()
		if kept != want {
			t.Errorf("Keep = %v, %v; want %v", kept, err, want)
		}
		return err
	}
	state("nothing waits", errors.Join(k.Drop(), keep(false)), "", "")
	state("stored", k.Store([]byte("one")), "", "one")
	state("the ring uses the old one", keep(false), "", "one")
	state("dropped", k.Drop(), "", "")
	if err := os.WriteFile(pendingKey(file), []byte("by hand"), 0o644); err != nil {
		t.Fatal(err)
	}
	state("stored over another one", k.Store([]byte("two")), "", "two")
	used = []byte("two")
	state("the ring uses it", keep(true), "two", "")
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	used = []byte("three")
	if err := k.Store(used); err != nil {
		t.Fatal(err)
	}
	state("over a file that all could read", keep(true), "three", "")
	if err := k.Store([]byte("four")); err != nil {
		t.Fatal(err)
	}
	broken = errors.New("no such file")
	if err := keep(false); err == nil {
		t.Error("Keep without knowing what the ring uses: no error")
	}
	k.follow(t.TempDir()) // a folder cannot be read
	if _, _, err := k.Sums(); err == nil {
		t.Error("a key that cannot be read counts as none")
	}
	k.follow(filepath.Join(t.TempDir(), "none", "authkey"))
	if err := k.Store([]byte("five")); err == nil {
		t.Error("Store into no folder: no error")
	}
}

func TestWhereTheKeyIs(t *testing.T) {
	dir := t.TempDir()
	p := paths{config: filepath.Join(dir, "cluster.conf")}
	if got := inUse(p, &conf.Config{}); got != "" {
		t.Errorf("without a file: %q", got)
	}
	if got := inUse(p, &conf.Config{KeyFile: "/k"}); got != "/k" {
		t.Errorf("with keyfile: %q", got)
	}
	file := filepath.Join(dir, "authkey")
	if err := os.Symlink(file, file); err != nil { // to itself: it cannot be looked at
		t.Fatal(err)
	}
	if got := inUse(p, &conf.Config{}); got != file {
		t.Errorf("with a file that cannot be looked at: %q", got)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, bytes.Repeat([]byte("k"), 256), 0o400); err != nil {
		t.Fatal(err)
	}
	if got := inUse(p, &conf.Config{}); got != file {
		t.Errorf("with a file: %q", got)
	}
}

// Until a new key is kept, an update must not take the ring for one with another.
func TestWhereARunningRingHasItsKey(t *testing.T) {
	dir := t.TempDir()
	p, c := paths{config: filepath.Join(dir, "cluster.conf")}, &conf.Config{}
	file := filepath.Join(dir, "authkey")
	if err := os.WriteFile(pendingKey(file), []byte("new"), 0o400); err != nil {
		t.Fatal(err)
	}
	for used, want := range map[string]string{"new": pendingKey(file), "old": ""} {
		k := newRingKey(&fakeKeyedRing{key: func() ([]byte, error) { return []byte(used), nil }}, file)
		if got := k.source(p, c); got != want {
			t.Errorf("the ring uses the %s key, from %q; want %q", used, got, want)
		}
	}
	if got := (*ringKey)(nil).source(p, c); got != "" {
		t.Errorf("without a ring: %q", got)
	}
}
