package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestReleaseRunAndSearchesDivideTheEntries(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "internal/core/b/b.go", "package b")
	write(t, plantedDir+"/one.patch", "+++ b/internal/core/b/b.go\n")
	write(t, plantedDir+"/two.patch", "+++ b/internal/core/b/b.go\n")
	write(t, labDir+"/soak_test.go", "package p\nfunc TestSoak() { prereq.Long(t) }\nfunc TestDeafWithAToken() { prereq.Long(t) }\nfunc FuzzX() {}")
	list := func(args ...string) []string {
		var out strings.Builder
		run(append([]string{"-long", "-list"}, args...), &out)
		return strings.Split(strings.TrimSpace(out.String()), "\n")
	}
	if got := list(); !slices.Contains(got, "mutant one") || !slices.Contains(got, "mutant two") {
		t.Errorf("without history, the release run is %q; want every mutant", got)
	}
	const release = "git init -q && git add . && git -c user.name=t -c user.email=t@example.com commit -qm release && " +
		"mkdir -p testdata/previous && git rev-parse HEAD >" + previousCommit + " && echo >>internal/core/b/b.go && echo >>" + plantedDir + "/one.patch"
	if out, err := exec.Command("sh", "-c", release).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	searches := list("-search")
	want := []string{labDir + " TestSoak", labDir + " TestDeafWithAToken", "simulation", "mutant two", "fuzz " + labDir + " FuzzX",
		"vm trial", "vm storage bookworm", "vm tutorial trixie", "arm64"}
	if !slices.Equal(searches, want) {
		t.Errorf("searches = %q; want %q", searches, want)
	}
	want = slices.DeleteFunc(list("-run=."), func(name string) bool { return slices.Contains(searches, name) })
	if got := list(); !slices.Equal(got, want) || !slices.Contains(got, "criterion 1 of 4") {
		t.Errorf("release run = %q; want %q, with the criterion", got, want)
	}
}

func TestABudgetGoesToTheEntriesThatHaveWaitedLongest(t *testing.T) {
	t.Chdir(t.TempDir())
	entries := []entry{
		{name: "a", command: traced("a", "true")},
		{name: "b", command: traced("b", "false"), alone: true},
		{name: "c", command: traced("c", "true"), setup: []string{traced("install", "true")}},
	}
	write(t, resultsFile, "a\t1\t-\t-\t2026-01-02T00:00:00Z\nc\t1\t-\t-\t2026-01-03T00:00:00Z\n")
	brief := longOptions{jobs: 1, budget: time.Nanosecond}
	wantRunWith(t, brief, entries, "b", "FAIL: 0 passed")
	wantRunWith(t, brief, entries, "a", "PASS: 1 passed")
	wantRunWith(t, brief, entries, "install c", "PASS: 1 passed")
	write(t, resultsFile, "a\t1\t-\t-\t2026-01-02T00:00:00Z\n")
	wantRunWith(t, longOptions{jobs: 1, budget: time.Hour}, entries, "install b c a", "FAIL: 2 passed")
}
