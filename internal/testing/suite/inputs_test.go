package main

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func text(s string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(s)} }

func smallRepository() fstest.MapFS {
	return fstest.MapFS{
		"cmd/d/main.go":             goFile(`import "fangnetz/internal/core/a"`),
		"cmd/d/main_test.go":        goFile(``),
		"internal/core/a/a.go":      goFile(`import "fangnetz/internal/core/b"`),
		"internal/core/a/a_test.go": goFile(`func TestA() { prereq.Long(t) }; func TestData() { prereq.Long(t); read("../../../testdata/conf/*", "../c/testdata/x", "../x=y") }`),
		"internal/core/b/b.go":      goFile("//go:embed help.md\nvar help string"),
		"internal/core/b/b_test.go": goFile(`func TestBuild() { prereq.Long(t); build("fangnetz/cmd/d") }`),
		"internal/core/c/c.go":      goFile(``),
		labDir + "/lab.go":          goFile(``),
		labDir + "/lab_test.go": goFile(`const page = "../../../docs/storage.md"
func (r rig) follow() { read(page) }
func TestLab()  { prereq.Long(t); install("../../..") }
func TestPage() { prereq.Long(t); r.follow() }`),
		documents + "main.go":     goFile(`import "fangnetz/internal/testing/lab"`),
		simDir + "/sim_test.go":   goFile(`import "fangnetz/internal/core/c"`),
		plantedDir + "/one.patch": text("Found by: unit internal/core/a TestA\n+++ b/internal/core/b/b.go\n"),
		plantedDir + "/two.patch": text("Found by: kept split\n+++ b/internal/core/c/c.go\n"),

		"internal/core/c/testdata/x": text(""),
	}
}

func keys(t *testing.T, tree fstest.MapFS) map[string]string {
	t.Helper()
	entries, err := longEntries(tree)
	if err != nil {
		t.Fatal(err)
	}
	s, err := readSource(tree, source{})
	if err != nil {
		t.Fatal(err)
	}
	keys := map[string]string{}
	for _, e := range entries {
		keys[e.name[strings.LastIndex(e.name, " ")+1:]] += s.key(e)
	}
	return keys
}

func TestAnEditRepeatsOnlyTheEntriesThatDependOnIt(t *testing.T) {
	// The entries by their last words; systemd stands for all on stock hosts.
	watched := strings.Fields("TestA TestData TestBuild TestLab TestPage race simulation one two systemd trixie debian13")
	const installed = "TestLab TestPage race systemd trixie debian13"
	before := keys(t, smallRepository())
	for file, want := range map[string]string{
		"CHANGELOG.md":               "",
		"man/d.8":                    "",
		"internal/core/a/README.md":  "",
		"bin/d":                      "",
		"dist/d.deb":                 "",
		".git/HEAD":                  "",
		"docs/storage.md":            "TestPage debian13",
		"docs/install.md":            "trixie",
		documents + "systemd.md":     "systemd",
		"go.sum":                     strings.Join(watched, " "),
		"unknown/file":               strings.Join(watched, " "),
		labDir + "/deps/test.txt":    strings.Join(watched, " "),
		"contrib/systemd/d.service":  installed,
		labDir + "/guest-init.sh":    installed,
		"cmd/d/main.go":              "TestBuild " + installed,
		"cmd/d/main_test.go":         "race debian13",
		"internal/core/a/a_test.go":  "TestA TestData one debian13",
		"internal/core/a/testdata/x": "TestA TestData one debian13",
		"internal/core/b/help.md":    "TestA TestData TestBuild TestLab TestPage race one systemd trixie debian13",
		"internal/core/b/new.go":     "TestA TestData TestBuild TestLab TestPage race one systemd trixie debian13",
		"internal/core/c/c.go":       "simulation two debian13",
		"internal/core/c/testdata/x": "TestData debian13",
		"testdata/conf/new.conf":     "TestData TestLab debian13",
		plantedDir + "/one.patch":    "one debian13",
		plantedScript:                "simulation one two debian13",
	} {
		tree := smallRepository()
		edited := goFile("").Data
		if old := tree[file]; old != nil {
			edited = append(old.Data, '\n')
		}
		tree[file] = text(string(edited))
		after := keys(t, tree)
		repeated := slices.DeleteFunc(slices.Clone(watched), func(name string) bool { return before[name] == after[name] })
		if got := strings.Join(repeated, " "); got != want {
			t.Errorf("an edit of %s repeats %q; want %q", file, got, want)
		}
	}
}

func TestModeIsAnInput(t *testing.T) {
	tree := smallRepository()
	before := keys(t, tree)
	tree["internal/core/c/testdata/x"].Mode = 0o755
	if maps.Equal(before, keys(t, tree)) {
		t.Error("making a file executable repeats nothing")
	}
}

func TestInputsInThisRepository(t *testing.T) {
	tree := os.DirFS("../../..")
	entries, err := longEntries(tree)
	if err != nil {
		t.Fatal(err)
	}
	s, err := readSource(tree, source{})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{
		labDir + " TestStorageDRBD":            {"docs/storage.md", "cmd/cmand/main.go", labDir + "/guest-init.sh", "contrib/etc/fence-peer"},
		labDir + " TestUpgradeMatrix":          {"testdata/previous/commit"},
		"internal/testing/repo TestRPMPackage": {"contrib/packages/rpm/fangnetz.spec", "cmd/cmand/main.go"},
		"vm tutorial trixie":                   {"docs/install.md", labDir + "/images.sh"},
	}
	for _, e := range entries {
		files := s.resolve(e.inputs)
		if slices.Contains(files, "CHANGELOG.md") {
			t.Errorf("%s depends on the changelog", e.name)
		}
		for _, name := range slices.Concat(want[e.name], e.inputs.files) {
			if !slices.Contains(files, name) {
				t.Errorf("%s does not depend on %s", e.name, name)
			}
		}
		delete(want, e.name)
	}
	for name := range want {
		t.Errorf("there is no entry %s", name)
	}
}
