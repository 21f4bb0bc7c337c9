package main

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/sys/getopt"
)

// changing has the operations that change anything, with the options that they accept. -S and -D of version, and
// -A, -P and -z of join, turn off something that cmand does not do.
var changing = map[string]struct{ letters, form string }{
	"join":     {"wqtdDAPz", "join [-w] [-q] [-t SECONDS]    # this node joins, with the settings of cluster.conf"},
	"leave":    {"wt", "leave [remove] [force] [-w]    # this node leaves; for another, use ccs -h NODE --stop"},
	"expected": {"e", "expected -e VOTES"},
	"votes":    {"vn", "votes -v VOTES [-n NODE]"},
	"kill":     {"n", "kill -n NODE"},
	"version":  {"rdSD", "version -r"},
}

// slip returns what such an operation would ignore.
func (q options) slip(parsed iter.Seq2[getopt.Option, error]) getopt.Slip {
	takes, changes := changing[q.operation]
	if !changes || q.operation == "version" && !q.has('r') {
		return getopt.Slip{}
	}
	var ignored []string
	for _, letter := range slices.Sorted(maps.Keys(q.options)) {
		if strings.IndexByte(takes.letters, letter) < 0 {
			ignored = append(ignored, strings.TrimSpace("-"+string(letter)+" "+q.options[letter]))
		}
	}
	if q.operation != "leave" && (q.remove || q.force) {
		ignored = append(ignored, "remove and force")
	}
	repeatable := ""
	if q.operation == "kill" {
		repeatable = "-n"
	}
	return cmp.Or(getopt.Surplus(ignored, 0, "cman_tool "+takes.form), getopt.Overridden(parsed, repeatable))
}
