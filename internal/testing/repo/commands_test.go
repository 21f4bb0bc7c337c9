package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// commands are all that is installed, each with the program that it is another name of, or
// its own.
func commands(t *testing.T) map[string]string {
	t.Helper()
	makefile, err := os.ReadFile("Makefile")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, list := range regexp.MustCompile(`(?m)^(?:CLIENTS|DAEMONS|LINKS) *:= (.*)$`).FindAllStringSubmatch(string(makefile), -1) {
		for word := range strings.FieldsSeq(list[1]) {
			name, program, link := strings.Cut(word, ":")
			if !link {
				program = name
			}
			all[name] = program
		}
	}
	if len(all) < 16 {
		t.Fatalf("the Makefile installs %v", all)
	}
	return all
}

// Both shells complete the options of each command.
func TestCompletions(t *testing.T) {
	for name, program := range commands(t) {
		for file, first := range map[string]string{"_" + program: `^#compdef .*\b`, program + ".bash": `(?m)^\s*complete .*\b`} {
			text, err := os.ReadFile("contrib/completion/" + file)
			if err != nil || !regexp.MustCompile(first+name+`\b`).Match(text) {
				t.Errorf("contrib/completion/%s does not complete %s (%v)", file, name, err)
			}
		}
	}
}

// man -k finds the page of each command, and that of cluster.conf.
func TestManualPagesAreFound(t *testing.T) {
	if _, err := exec.LookPath("mandb"); err != nil {
		t.Skip("man-db is missing: make deps")
	}
	dir := t.TempDir()
	pages, err := filepath.Glob("man/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		section := filepath.Join(dir, "man"+strings.TrimPrefix(filepath.Ext(page), "."))
		if err := os.MkdirAll(section, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(section, filepath.Base(page)), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("mandb", "-cq", dir).CombinedOutput(); err != nil {
		t.Fatalf("mandb: %v\n%s", err, out)
	}
	look := exec.Command("man", "-k", ".")
	look.Env = append(os.Environ(), "MANPATH="+dir)
	out, err := look.CombinedOutput()
	if err != nil {
		t.Fatalf("man -k: %v\n%s", err, out)
	}
	var found []string
	for line := range strings.Lines(string(out)) {
		found = append(found, strings.Fields(line)[0])
	}
	want := []string{"cluster.conf", "cmand-doctor", "cmand-simulate"}
	for name := range commands(t) {
		want = append(want, name)
	}
	for _, name := range want {
		if !slices.Contains(found, name) {
			t.Errorf("man -k does not find %s; it finds %q", name, found)
		}
	}
}
