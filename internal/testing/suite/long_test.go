package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func goFile(body string) *fstest.MapFile { return &fstest.MapFile{Data: []byte("package p\n" + body)} }

func TestDiscovery(t *testing.T) {
	entries, err := longEntries(fstest.MapFS{
		"a/a_test.go": goFile(`
func TestShort(t *testing.T)   { prereq.System(t); other.Long(t) /* prereq.Long(t) */ }
func TestLong(t *testing.T)    { prereq.Long(t) }
func TestSubtest(t *testing.T) { t.Run("x", func(t *testing.T) { prereq.Long(t) }) }
func FuzzParse(f *testing.F)   {}`),
		"a/b/b_test.go": goFile(`
func TestSize(t *testing.T) { _ = prereq.ByTier[uint64](1, 2) }
func TestForm(t *testing.T) { _ = prereq.InLongTier() }`),
		"a/fuzzy.go":           goFile(`func FuzzyMatch() {}`),
		"a/testdata/x_test.go": goFile(`func TestData(t *testing.T) { prereq.Long(t) }`),
		"internal/testing/sim/testdata/planted/no-fence.patch": {},
	})
	var names []string
	for _, e := range entries {
		names = append(names, e.name)
	}
	const want = "a TestLong|a TestSubtest|a/b TestSize|a/b TestForm|race|simulation|govulncheck|sweep 1 of"
	const later = "|mutant no-fence|fuzz a FuzzParse|container systemd|"
	if got := strings.Join(names, "|"); err != nil || !strings.HasPrefix(got, want) || !strings.Contains(got, later) {
		t.Errorf("entries = %s, %v; want %s...%s", got, err, want, later)
	}
}

func TestUndiscoverableUseIsAnError(t *testing.T) {
	for _, source := range []string{
		`func newRig(t *testing.T) { prereq.Long(t) }`,
		`func (r rig) TestStep(t *testing.T) { prereq.Long(t) }`,
		`func TestMain(m *testing.M) { prereq.InLongTier() }`,
		`var size = prereq.ByTier(1, 2)`,
	} {
		if _, _, err := discover(fstest.MapFS{"a_test.go": goFile(source)}); err == nil || !strings.HasPrefix(err.Error(), "a_test.go:2:") {
			t.Errorf("%s: error %v; want one with the position", source, err)
		}
	}
}

// This test makes `make test` fail if the repository has an undiscoverable long test.
func TestListing(t *testing.T) {
	t.Chdir("../../..")
	for _, tt := range []struct {
		pattern, want string
		status        int
	}{
		{"geDRBD$|^debian13 c", "internal/testing/lab TestStorageDRBD\ndebian13 check\n", 0},
		{"NoSuchTest", "no entry matches", 1},
		{"(", "missing closing )", 1},
	} {
		var out strings.Builder
		if status := run([]string{"-long", "-list", "-run", tt.pattern}, &out); status != tt.status || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s: exit status %d, output %q; want %d, %q", tt.pattern, status, &out, tt.status, tt.want)
		}
	}
}

// traced returns a shell command that leaves its name in the file .calls.
func traced(name, command string) string { return fmt.Sprintf("echo %s >>.calls; %s", name, command) }

// wantRun runs entries, and checks which commands ran and how the summary begins.
func wantRun(t *testing.T, entries []entry, calls, summary string) string {
	t.Helper()
	return wantRunWith(t, longOptions{jobs: 1}, entries, calls, summary)
}

func wantRunWith(t *testing.T, o longOptions, entries []entry, calls, summary string) string {
	t.Helper()
	write(t, ".calls", "")
	var out strings.Builder
	status := runEntries(&out, entries, o)
	logged, _ := os.ReadFile(".calls")
	got := strings.Join(strings.Fields(string(logged)), " ")
	if got != calls || !strings.Contains(out.String(), "\n"+summary) || (status == 0) != strings.HasPrefix(summary, "PASS") {
		t.Errorf("ran %q with exit status %d; want %q and %q in:\n%s", got, status, calls, summary, &out)
	}
	return out.String()
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestLongTierContinuesAfterFailures(t *testing.T) {
	t.Chdir(t.TempDir())
	good, bad := []string{traced("install", "true")}, []string{traced("broken", "false")}
	entries := []entry{
		{name: "a", setup: good, command: traced("a", "echo fenced twice | tr t T; false")},
		{name: "b", setup: bad, command: traced("b", "true")},
		{name: "c", setup: bad, command: traced("c", "true")},
		{name: "d", command: traced("d", "echo survived | tr s S"), failure: "Survived"},
		{name: "e", command: traced("e", "echo skip | tr s S"), skip: "Skip"},
		{name: "f", setup: good, command: traced("f", "true"), failure: "Survived", skip: "Skip"},
	}
	out := wantRun(t, entries, "install broken a d e f", "FAIL: 1 passed, 0 passed earlier, 4 failed, 1 skipped")
	for _, want := range []string{"fenced Twice", "Failed:\n  a\n  b\n  c\n  d\n", "Skipped:\n  e\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("want %q in:\n%s", want, out)
		}
	}
	wantRun(t, entries, "install broken a d e", "FAIL: 0 passed, 1 passed earlier, 4 failed, 1 skipped")
}

func TestLongTierKeepsPassesUntilTheNextRelease(t *testing.T) {
	t.Chdir(t.TempDir())
	entries := []entry{
		{name: "p/q TestA", setup: []string{traced("install", "true")}, command: traced("a", "true")},
		{name: "b", command: traced("b", "test -e repaired")},
	}
	wantRun(t, entries[:1], "install a", "PASS: 1 passed, 0 passed earlier")
	if out := wantRun(t, entries, "b", "FAIL: 0 passed, 1 passed earlier"); !strings.Contains(out, "p/q TestA\t(with commit ") {
		t.Errorf("want the commit of the earlier pass in:\n%s", out)
	}
	write(t, "repaired", "")
	wantRun(t, entries, "b", "PASS: 1 passed, 1 passed earlier")
	wantRun(t, entries, "", "PASS: 0 passed, 2 passed earlier")
	wantRunWith(t, longOptions{jobs: 1, pattern: "b"}, entries[1:], "b", "PASS: 1 passed")
	wantRunWith(t, longOptions{jobs: 1, again: true}, entries[1:], "b", "PASS: 1 passed")
	os.Remove("repaired")
	wantRunWith(t, longOptions{jobs: 1, pattern: "b"}, entries[1:], "b", "FAIL: 0 passed")
	if table, err := loadResults(); err != nil || table["b"].commit == "" {
		t.Errorf("after a failure, the result is %+v, %v; want the commit of the last pass", table["b"], err)
	}
	write(t, "repaired", "")
	wantRun(t, entries, "b", "PASS: 1 passed, 1 passed earlier")
	entries[1].repeats = true
	wantRun(t, entries, "b", "PASS: 1 passed, 1 passed earlier")
	write(t, previousCommit, "another")
	wantRun(t, entries[:1], "install a", "PASS: 1 passed, 0 passed earlier")
}
