package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const previousCommit = "testdata/previous/commit"

// changedSinceRelease returns the files that differ from the previous release, committed or not.
func changedSinceRelease() ([]string, error) {
	commit, err := os.ReadFile(previousCommit)
	if err != nil {
		return nil, err
	}
	names, err := exec.Command("git", "diff", "--name-only", "--no-renames", "-z", strings.TrimSpace(string(commit)), "--").Output()
	if err != nil {
		return nil, fmt.Errorf("git cannot compare with the commit in %s: %w", previousCommit, err)
	}
	return strings.Split(string(names), "\x00"), nil
}

// isSearch reports whether an entry is left to the searches, and not part of the release run.
func (e entry) isSearch(changed func(file string) bool) bool {
	return e.random || e.rotates || e.patch != "" && !changed(e.patch)
}

// testedTree returns the previous release's commit, which identifies the release in development, and the current one.
func testedTree() (since, commit string) {
	previous, _ := os.ReadFile(previousCommit)
	head, _ := exec.Command("git", "rev-parse", "--short=8", "HEAD").Output() // an archive has no commit
	commit = cmp.Or(strings.TrimSpace(string(head)), "unknown")
	// The long tier itself writes the table and the ledger.
	if len(head) > 0 && exec.Command("git", "diff", "--quiet", "HEAD", "--", ":!"+resultsFile, ":!testdata/criterion").Run() != nil {
		commit += "-dirty"
	}
	return cmp.Or(fmt.Sprintf("%.8s", bytes.TrimSpace(previous)), "unknown"), commit
}
