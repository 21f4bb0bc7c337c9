package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// resultsFile is committed, so that a release run continues on any machine.
	resultsFile   = "testdata/long.tsv"
	resultsHeader = "# format 1; written by make test-long\n# entry\tseconds\tpassed at\tcounts after\tlast run\n"
	none          = "-"
)

// result is what is known of an entry of the long tier.
type result struct {
	seconds int       // of its last pass
	commit  string    // at which it last passed
	since   string    // the previous release at that pass; empty if a later run did not pass
	began   time.Time // its last run
}

// results maps the names of entries to their results.
type results map[string]result

func loadResults() (results, error) {
	text, err := os.ReadFile(resultsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	table := results{}
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		name, r, err := parseResult(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", resultsFile, i+1, err)
		}
		table[name] = r
	}
	return table, nil
}

func parseResult(line string) (name string, r result, err error) {
	fields := strings.Split(line, "\t")
	if len(fields) != 5 {
		return "", r, fmt.Errorf("%q does not have five fields between tabs", line)
	}
	r.commit, r.since = strings.TrimPrefix(fields[2], none), strings.TrimPrefix(fields[3], none)
	if r.seconds, err = strconv.Atoi(fields[1]); err == nil && fields[4] != none {
		r.began, err = time.Parse(time.RFC3339, fields[4])
	}
	return fields[0], r, err
}

// updateResults reads the table again before it changes it, and so keeps what git has merged meanwhile.
func updateResults(change func(results)) error {
	table, err := loadResults()
	if err != nil {
		return err
	}
	change(table)
	text := []byte(resultsHeader)
	for _, name := range slices.Sorted(maps.Keys(table)) {
		r, began := table[name], none
		if !r.began.IsZero() {
			began = r.began.UTC().Format(time.RFC3339)
		}
		text = fmt.Appendf(text, "%s\t%d\t%s\t%s\t%s\n", name, r.seconds, cmp.Or(r.commit, none), cmp.Or(r.since, none), began)
	}
	if err := os.MkdirAll(filepath.Dir(resultsFile), 0o755); err != nil {
		return err
	}
	return os.WriteFile(resultsFile, text, 0o644) // in place, so that the file keeps its owner
}

// listOnly gives the table one row for each entry.
func (table results) listOnly(entries []entry) {
	known := maps.Clone(table)
	clear(table)
	for _, e := range entries {
		table[e.name] = known[e.name]
	}
}
