package main

import (
	"io/fs"
	"path"
	"strings"
)

const (
	simDir     = "internal/testing/sim"
	plantedDir = simDir + "/testdata/planted"
)

// mutantEntries returns an entry for each planted bug.
func mutantEntries(tree fs.FS) ([]entry, error) {
	patches, err := fs.Glob(tree, plantedDir+"/*.patch")
	var entries []entry
	for _, patch := range patches {
		entries = append(entries, entry{
			name:    "mutant " + strings.TrimSuffix(path.Base(patch), ".patch"),
			setup:   []string{"make -s deps"},
			command: simDir + "/planted.sh " + patch,
			failure: "NOT FOUND",
			patch:   patch,
		})
	}
	return entries, err
}
