package app

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
)

// An edit that is not pushed yet does not concern a node whose ring is running.
func TestEditsWaitForTheirUpdate(t *testing.T) {
	dir := t.TempDir()
	p := paths{config: filepath.Join(dir, "cluster.conf"), stateDir: dir}
	const force = `<cluster name="a" config_version="3"/>`
	write := func(name, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		file, kept string
		active     bool
		edited     string // what ccs says that it has left there
		want       string
	}{
		"nothing was edited":            {force, force, true, "", force},
		"edited":                        {`<cluster name="a" config_version="4"/>`, force, true, "", force},
		"half written":                  {`<clus`, force, true, "", force},
		"edited, the ring is new":       {`<cluster name="a" config_version="4"/>`, force, false, "", `<cluster name="a" config_version="4"/>`},
		"an edit of ccs, all is new":    {`<cluster name="a" config_version="4"/>`, force, false, `<cluster name="a" config_version="4"/>`, force},
		"edited after ccs, all is new":  {`<cluster name="a" config_version="5"/>`, force, false, `<cluster name="a" config_version="4"/>`, `<cluster name="a" config_version="5"/>`},
		"an edit of ccs, never started": {`<cluster name="a" config_version="4"/>`, "\x00", false, `<cluster name="a" config_version="4"/>`, `<cluster name="a" config_version="4"/>`},
		"what is kept is damaged":       {`<cluster name="a" config_version="4"/>`, "\x00", true, "", `<cluster name="a" config_version="4"/>`},
	} {
		t.Run(name, func(t *testing.T) {
			write("cluster.conf", tc.file)
			write("config/history.json", `[{"version":2},{"version":3}]`)
			write("config/3.conf", tc.kept)
			write("cluster.conf-edited", fmt.Sprintf("%x\n", sha256.Sum256([]byte(tc.edited))))
			log := &strings.Builder{}
			got, err := configuration(p, tc.active, slog.New(slog.NewTextHandler(log, nil)))
			if string(got) != tc.want || err != nil {
				t.Errorf("it starts with %q, %v; want %q", got, err, tc.want)
			}
			if notified := strings.Contains(log.String(), "in_force=3"); notified != (tc.want != tc.file) {
				t.Errorf("the log says %q", log)
			}
		})
	}
}

func TestOlderFileIsIgnored(t *testing.T) {
	const last, older, foreign = `<cluster name="a" config_version="3"/>`, `<cluster name="a" config_version="2"/>`, `<cluster name="b" config_version="2"/>`
	installed := func(text string) string { return fmt.Sprintf("installed=%x", sha256.Sum256([]byte(text))) }
	for name, tc := range map[string]struct{ file, marker, want string }{
		"copied back":               {older, "", last},
		"installed by ccs_sync":     {older, installed(older), older},
		"another one was installed": {older, installed(last), last},
		"of another cluster":        {foreign, "", foreign},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{
			"cluster.conf": {Data: []byte(tc.file)}, "cluster.conf-edited": {Data: []byte(tc.marker)},
			"config/history.json": {Data: []byte(`[{"version":3}]`)}, "config/3.conf": {Data: []byte(last)},
		}); err != nil {
			t.Fatal(err)
		}
		log := &strings.Builder{}
		got, err := configuration(paths{config: filepath.Join(dir, "cluster.conf"), stateDir: dir}, false, slog.New(slog.NewTextHandler(log, nil)))
		if string(got) != tc.want || err != nil || strings.Contains(log.String(), "ccs_sync -f") != (tc.want != tc.file) {
			t.Errorf("%s: it starts with %q, %v, and logs %q; want %q", name, got, err, log, tc.want)
		}
	}
}

// A node does not bring a version into force that no update could follow, and starts from one
// that is in force already. A file that is no regular one does not keep it waiting.
func TestFilesThatNoNodeStartsFrom(t *testing.T) {
	const high = `<cluster name="a" config_version="202612181638"/>`
	for name, tc := range map[string]struct {
		kept string
		fifo bool
		want string // in the error; empty: it starts
	}{
		"never started":    {"", false, "too high to allow further updates"},
		"another in force": {`<cluster name="a" config_version="3"/>`, false, "too high to allow further updates"},
		"in force":         {high, false, ""},
		"a FIFO":           {"", true, "not a regular file"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			p := paths{config: filepath.Join(dir, "cluster.conf"), stateDir: dir}
			files := map[string]string{p.config: high}
			if tc.kept != "" {
				files[filepath.Join(dir, "config", "history.json")] = `[{"version":3}]`
				files[filepath.Join(dir, "config", "3.conf")] = tc.kept
			}
			if err := os.Mkdir(filepath.Join(dir, "config"), 0o700); err != nil {
				t.Fatal(err)
			}
			if tc.fifo {
				delete(files, p.config)
				if err := syscall.Mkfifo(p.config, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for file, text := range files {
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			_, err := configuration(p, false, slog.New(slog.DiscardHandler))
			if (err != nil) != (tc.want != "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("it starts with %v; want %q", err, tc.want)
			}
		})
	}
}
