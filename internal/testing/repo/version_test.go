package repo

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// The steps follow one repository through a release. Each checks the work tree, a shallow clone and an archive.
func TestPackageVersion(t *testing.T) {
	source, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	run := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "SOURCE=" + source, "GIT_CONFIG_NOSYSTEM=1", "GIT_COMMITTER_DATE=2026-01-02T03:04:05Z",
			"GIT_AUTHOR_NAME=a", "GIT_COMMITTER_NAME=a", "EMAIL=a@example.com"}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s\n%s%v", script, out, err)
		}
		return strings.TrimSpace(string(out))
	}
	run(`git init -q work; cd work; mkdir -p contrib/packages; cp "$SOURCE/.gitattributes" .; cp "$SOURCE/contrib/packages/version.sh" contrib/packages
		printf '## 1.2.0 (unreleased, protocol 2)\n## 1.1.0 (2025-01-01, protocol 1)\n' >CHANGELOG.md; git add .`)
	const (
		version  = "; contrib/packages/version.sh package 1.2.0"
		commit   = "git commit -qa --allow-empty -m "
		snapshot = `git20260102030405\.[0-9a-f]{8}`
	)
	for _, step := range []struct{ name, script, want string }{
		{"development", commit + "begin", "~" + snapshot},
		{"no date in the changelog", commit + "'release: 1.2.0'", "~" + snapshot},
		{"release", "sed -i s/unreleased/2026-01-02/ CHANGELOG.md; " + commit + "'release: 1.2.0'", ""},
		{"changed file", "echo >>CHANGELOG.md", `\+` + snapshot + `\.dirty`},
		{"untracked source", "git checkout -q .; touch contrib/new", `\+` + snapshot + `\.dirty`},
		{"other untracked file", "mv contrib/new notes", ""},
		{"later commit", commit + `"docs: don't name release: 1.2.0"`, `\+` + snapshot},
	} {
		got := run("cd work; " + step.script + version)
		if want := `^1\.2\.0` + step.want + "$"; !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: version = %s; want %s", step.name, got, want)
		}
		if strings.HasSuffix(got, ".dirty") {
			continue
		}
		for _, export := range []string{`git clone -q --depth 1 "file://$PWD/work" copy`, "mkdir copy; git -C work archive HEAD | tar -x -C copy"} {
			if copied := run("rm -rf copy; " + export + "; cd copy" + version); copied != got {
				t.Errorf("%s: version after %s = %s; want %s", step.name, export, copied, got)
			}
		}
	}
}

func TestChangelogNamesReleases(t *testing.T) {
	makefile, err := os.ReadFile("Makefile")
	if err != nil {
		t.Fatal(err)
	}
	changelog, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	release := string(regexp.MustCompile(`(?m)^RELEASE *:= (\S+)`).FindSubmatch(makefile)[1])
	for i, heading := range regexp.MustCompile(`(?m)^## .*`).FindAllString(string(changelog), -1) {
		want := `^## [\d.]+ \(\d{4}-\d\d-\d\d, (protocol \d+, )?commit [0-9a-f]{8}\)$`
		if i == 0 { // a commit cannot name itself
			want = `^## ` + regexp.QuoteMeta(release) + ` \((unreleased|\d{4}-\d\d-\d\d), protocol \d+\)$`
		}
		if !regexp.MustCompile(want).MatchString(heading) {
			t.Errorf("CHANGELOG.md has the heading %q; want %s", heading, want)
		}
	}
}
