package transcript

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const document = "```xml\n<a/>\n```\nText.\n\n```\nhost1# cat >f <<END\n<a>\nEND\nboth# date\nMon Nov 23 05:30:00 2026\nyou$ scp f root@host1:\n```\n\n```\nno command\n```\n"

func TestParse(t *testing.T) {
	steps, err := Parse(document)
	if err != nil {
		t.Fatal(err)
	}
	want := []Step{
		{Where: "host1", Command: "cat >f <<END\n<a>\nEND", Line: 7, end: 9},
		{Where: "both", Command: "date", Want: []string{"Mon Nov 23 05:30:00 2026"}, Line: 10, end: 11},
		{Where: "you", Command: "scp f root@host1:", Line: 12, end: 12},
	}
	if diff := cmp.Diff(want, steps, cmp.AllowUnexported(Step{})); diff != "" {
		t.Error(diff)
	}
	if _, err := Parse("```\nhost1# cat <<END\n```\n"); err == nil {
		t.Error("a text without its end is taken")
	}
}

// TestDocuments: each document that tests follow can be read.
func TestDocuments(t *testing.T) {
	for _, name := range []string{"../../../../docs/install.md", "../vmtest/after.md"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if steps, err := Parse(string(text)); err != nil || len(steps) < 10 {
			t.Errorf("%s: %d commands, %v", name, len(steps), err)
		}
	}
}

func TestMatches(t *testing.T) {
	for _, tt := range []struct {
		name      string
		want, got []string
		match     bool
	}{
		{"numbers, dates and blanks", []string{"at Mon Nov 23 05:30:00 2026 1  Online"}, []string{"at Fri Dec 18 00:01:00 2026 12 Online  "}, true},
		{"how long it took", []string{"06:07:53 0.7s enable"}, []string{"06:17:21 12.5s enable"}, true},
		{"the same count", []string{"2"}, []string{" 2"}, true},
		{"another count", []string{"2"}, []string{"0"}, false},
		{"another word", []string{"vm1 started"}, []string{"vm1 stopped"}, false},
		{"another host", []string{"vm1 host1"}, []string{"vm1 host2"}, false},
		{"a line too many", []string{"a"}, []string{"a", "b"}, false},
		{"a line too few", []string{"a", "b"}, []string{"a"}, false},
		{"lines left out", []string{"...", "b", "..."}, []string{"a", "b"}, true},
		{"nothing", nil, []string{""}, true},
		{"something for nothing", nil, []string{"a"}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := matches(tt.want, tt.got); got != tt.match {
				t.Errorf("matches(%q, %q) = %t", tt.want, tt.got, got)
			}
		})
	}
}

func TestRewrite(t *testing.T) {
	name := filepath.Join(t.TempDir(), "doc.md")
	if err := os.WriteFile(name, []byte(document), 0o644); err != nil {
		t.Fatal(err)
	}
	steps, err := Parse(document)
	if err != nil {
		t.Fatal(err)
	}
	if err := Rewrite(name, steps, map[int][]string{1: {"now"}, 2: {"sent", "done"}}); err != nil {
		t.Fatal(err)
	}
	got, _ := os.ReadFile(name)
	want := "```xml\n<a/>\n```\nText.\n\n```\nhost1# cat >f <<END\n<a>\nEND\nboth# date\nnow\nyou$ scp f root@host1:\nsent\ndone\n```\n\n```\nno command\n```\n"
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Error(diff)
	}
}

func TestExample(t *testing.T) {
	const guide = "## One\n```\n# other\n```\n## Two\n```xml\n<a/>\n```\n```\n# first\nnode2# second\ntook 3m24s ...\n```\n"
	steps, err := Example(guide, "Two", 2)
	if err != nil || len(steps) != 2 || steps[0].Where != "host1" || steps[1].Where != "host2" || steps[1].Line != 11 {
		t.Fatalf("got %+v, %v", steps, err)
	}
	if !steps[1].Shows([]string{"took 1m2s, or so"}) || steps[1].Shows([]string{"needed 1m2s"}) {
		t.Error("a cut line must match by its beginning")
	}
	if _, err := Example(guide, "Two", 1); err == nil {
		t.Error("a block without commands was accepted")
	}
}

// A renamed heading would otherwise fail only in the long tier.
func TestExamplesOfTheGuidesExist(t *testing.T) {
	reference, found := regexp.MustCompile(`(?m)^manual# (\S+) (\d) (.*)`), 0
	documents, _ := filepath.Glob("../vmtest/*.md")
	for _, name := range documents {
		text, _ := os.ReadFile(name)
		for _, m := range reference.FindAllStringSubmatch(string(text), -1) {
			found++
			guide, _ := os.ReadFile("../../../../docs/" + m[1])
			if _, err := Example(string(guide), m[3], int(m[2][0]-'0')); err != nil {
				t.Errorf("%s: %s: %v", name, m[1], err)
			}
		}
	}
	if found == 0 {
		t.Error("no document runs an example")
	}
}
