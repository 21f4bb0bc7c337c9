package wiretest

import (
	"maps"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// Original is a release of a command that ours is held against: how CMAND_COMPAT calls
// it, the version that was built in, and the folder of answers that are its own.
type Original struct{ Compat, Version, Dir string }

// Originals has check look at each case of a command: at those of its folder, with the
// answers of each release's own folder in their place.
func Originals(t *testing.T, command string, releases []Original, check func(t *testing.T, o Original, files map[string]string)) {
	for _, o := range releases {
		t.Run(o.Version, func(t *testing.T) {
			cases := Cases(t, command)
			if o.Dir != "" {
				for name, files := range Cases(t, o.Dir) {
					if cases[name] == nil {
						cases[name] = files
					}
					maps.Copy(cases[name], files)
				}
			}
			if len(cases) < 100 {
				t.Fatalf("%d cases; want all", len(cases))
			}
			for name, files := range cases {
				t.Run(name, func(t *testing.T) { check(t, o, files) })
			}
		})
	}
}

// Cases reads a folder of testdata/original. Each case is its files' texts by name. Behind
// some names stands "(no newline)" there, for the archive ends each text with one.
func Cases(t testing.TB, dir string) map[string]map[string]string {
	t.Helper()
	files, err := filepath.Glob("../../testdata/original/" + dir + "/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases in %s: %v", dir, err)
	}
	cases := map[string]map[string]string{}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		texts := map[string]string{}
		for _, f := range archive.Files {
			name, cut := strings.CutSuffix(f.Name, " (no newline)")
			if texts[name] = string(f.Data); cut {
				texts[name] = strings.TrimSuffix(texts[name], "\n")
			}
		}
		cases[strings.TrimSuffix(filepath.Base(file), ".txtar")] = texts
	}
	return cases
}

// Absent has connections to cmand fail with ENOENT or ECONNREFUSED.
func Absent(t *testing.T, errno string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s")
	t.Setenv("CMAND_SOCKET", path)
	switch errno {
	case "ENOENT":
	case "ECONNREFUSED": // a socket without a listener
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
		if err != nil {
			t.Fatal(err)
		}
		l.SetUnlinkOnClose(false)
		l.Close()
	default:
		t.Fatalf("unknown connect_error %q", errno)
	}
}

// Private applies a difference from RHCS to the recorded files of a case, each of which begins with its mode: other
// users cannot read a file that the command has written. `before` has the texts that the case begins with.
func Private(files, before map[string]string) {
	for name, file := range files {
		old, existed := before[name]
		if text, open := strings.CutPrefix(file, "0644\n"); open && (!existed || text != old) {
			files[name] = "0640\n" + text
		}
	}
}
