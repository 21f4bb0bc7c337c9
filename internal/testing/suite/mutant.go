package main

import (
	"io/fs"
	"path"
	"strings"
)

const (
	simDir        = "internal/testing/sim"
	plantedScript = simDir + "/planted.sh"
)

// mutantEntries returns an entry for each planted bug.
func mutantEntries(tree fs.FS) ([]entry, error) {
	patches, err := fs.Glob(tree, plantedDir+"/*.patch")
	if err != nil {
		return nil, err
	}
	var entries []entry
	for _, patch := range patches {
		text, err := fs.ReadFile(tree, patch)
		if err != nil {
			return nil, err
		}
		entries = append(entries, mutantEntry(patch, string(text)))
	}
	return entries, nil
}

func mutantEntry(patch, text string) entry {
	e := entry{
		name:    "mutant " + strings.TrimSuffix(path.Base(patch), ".patch"),
		setup:   []string{"make -s deps"},
		command: plantedScript + " " + patch,
		failure: "NOT FOUND",
		unkeyed: `update its "Found by" line`,
		inputs:  inputs{files: []string{plantedScript, patch}},
	}
	for line := range strings.Lines(text) {
		if file, ok := strings.CutPrefix(strings.TrimSpace(line), "+++ b/"); ok {
			e.inputs.files = append(e.inputs.files, file)
			e.mutates = append(e.mutates, file, patch)
		}
		if report, ok := strings.CutPrefix(line, "Found by: "); ok {
			e.inputs.tests = append(e.inputs.tests, finder(strings.Fields(report)))
		}
	}
	return e
}

// finder returns the test that a report of planted.sh names.
func finder(report []string) goFunc {
	switch {
	case len(report) >= 3 && report[0] == "unit":
		return goFunc{report[1], report[2]}
	case len(report) > 0 && report[0] == "kept":
		return goFunc{simDir, "TestKept"}
	}
	return goFunc{simDir, "TestSchedules"}
}
