package app

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"fangnetz/internal/model/conf"
)

func TestModesOfOurFilesAreMended(t *testing.T) {
	dir := t.TempDir()
	p := paths{config: filepath.Join(dir, "cluster.conf"), runDir: filepath.Join(dir, "run"), stateDir: filepath.Join(dir, "state")}
	outside := filepath.Join(dir, "outside")
	modes := map[string][2]os.FileMode{ // before, after
		p.runDir + "/authkey":             {0o644, 0o600},
		p.runDir + "/corosync.conf":       {0o666, 0o644},
		p.stateDir + "/history":           {0o644, 0o640},
		p.stateDir + "/claim.json":        {0o666, 0o644},
		p.stateDir + "/unfenced":          {0o600, 0o600},
		p.stateDir + "/config/7.conf":     {0o640, 0o600},
		p.stateDir + "/config":            {0o755, 0o700},
		p.stateDir + "/definitions/w.xml": {0o604, 0o600},
		p.stateDir + "/definitions":       {0o700, 0o700},
		p.stateDir:                        {0o777, 0o755},
		outside:                           {0o644, 0o644},
	}
	for _, d := range []string{p.runDir, p.stateDir + "/config", p.stateDir + "/definitions"} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for path := range modes {
		if _, err := os.Stat(path); err != nil {
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for path, m := range modes {
		if err := os.Chmod(path, m[0]); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(outside, p.stateDir+"/config/link"); err != nil { // its target must not be touched
		t.Fatal(err)
	}
	var log bytes.Buffer
	mend(p, slog.New(slog.NewTextHandler(&log, nil)))
	mend(p, slog.New(slog.NewTextHandler(&log, nil)))
	for path, m := range modes {
		fi, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := fi.Mode().Perm(); got != m[1] {
			t.Errorf("%s has mode %o; want %o", path, got, m[1])
		}
	}
	if n := strings.Count(log.String(), "corrected file permissions"); n != 8 {
		t.Errorf("%d files are told of; want 8, once each:\n%s", n, &log)
	}
}

func TestStartClosesTheConfigurationAndTheKey(t *testing.T) {
	t.Chdir(t.TempDir())
	want := map[string]os.FileMode{"real.conf": 0o640, "real.conf.old": 0o640, "cluster.conf.rpmsave": 0o640, "cluster.conf-replaced": 0o640,
		".cluster.conf.123": 0o640, "real.key": 0o400, "named.key-new": 0o400, "authkey": 0o400, "pcmk-cluster.conf": 0o644}
	for name := range want {
		if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Chmod(name, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink("real.conf", "cluster.conf"), os.Symlink("real.key", "named.key")); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { // it awaits the goroutine that corrects the modes
		b := &beginning{paths: paths{config: "cluster.conf", runDir: "run", stateDir: "state"}, conf: &conf.Config{KeyFile: "named.key"}, log: slog.New(slog.DiscardHandler)}
		if err := b.prepare(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
	})
	for name, mode := range want {
		if fi, err := os.Stat(name); err != nil {
			t.Error(err)
		} else if fi.Mode() != mode {
			t.Errorf("%s has mode %o; want %o", name, fi.Mode(), mode)
		}
	}
}
