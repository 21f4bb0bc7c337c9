package main

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"strings"

	"fangnetz/internal/testing/prereq"
)

// entry is one step of the long tier. It passes, fails and is resumed as a whole.
type entry struct {
	name    string
	setup   []string // shell commands that must succeed first; each runs once per run
	command string   // for the shell
	failure string   // output that means failure even with exit status 0
	skip    string   // output that means that nothing was tested
}

// longEntries returns the long tier of a source tree.
func longEntries(tree fs.FS) ([]entry, error) {
	tests, fuzzers, err := discover(tree)
	if err != nil {
		return nil, err
	}
	mutants, err := fs.Glob(tree, "internal/testing/sim/testdata/planted/*.patch")
	if err != nil {
		return nil, err
	}
	var entries []entry
	for _, f := range tests {
		entries = append(entries, testEntry(f))
	}
	entries = append(entries, entry{name: "race", setup: []string{"make -s deps"}, command: "go run ./internal/testing/suite -race"})
	compiler := []string{"make -s deps-build"}
	entries = append(entries, entry{name: "simulation", setup: compiler,
		command: fmt.Sprintf("go test -v -count=1 -timeout=2h -run='^TestSchedules$' ./internal/testing/sim -seeds=1000000000 -limit=30m -from=%d", rand.Uint32())})
	for _, patch := range mutants {
		entries = append(entries, entry{name: "mutant " + strings.TrimSuffix(path.Base(patch), ".patch"), setup: []string{"make -s deps"},
			command: "internal/testing/sim/planted.sh " + patch, failure: "NOT FOUND"})
	}
	for _, f := range fuzzers {
		entries = append(entries, entry{name: "fuzz " + f.dir + " " + f.name, setup: compiler,
			command: fmt.Sprintf("go test -run='^$' -fuzz='^%s$' -fuzztime=30s -fuzzminimizetime=10x ./%s", f.name, f.dir)})
	}
	return append(entries,
		stockEntry("container systemd", "bookworm", "-containers "+documents+"systemd.md"),
		stockEntry("container shutdown", "bookworm", "-containers -hosts=3 "+documents+"shutdown.md"),
		stockEntry("container reboot three", "bookworm", "-containers -hosts=3 "+documents+"reboot.md"),
		stockEntry("container reboot pair", "bookworm", "-containers "+documents+"reboot.md"),
		stockEntry("vm tutorial bookworm", "bookworm", tutorial),
		stockEntry("vm storage bookworm", "bookworm", documents+"storage.md"),
		stockEntry("vm tutorial trixie", "trixie", tutorial),
		entry{name: "debian13", setup: []string{"internal/testing/lab/deps.sh debian13"}, command: "internal/testing/lab/debian13.sh make test PKG= RUN="},
	), nil
}

func testEntry(f goFunc) entry {
	return entry{
		name:  f.dir + " " + f.name,
		setup: []string{"make -s deps-long", "make -s packages"},
		command: fmt.Sprintf("%s=1 go test -v -count=1 -timeout=2h -race=%t -run='^%s$' ./%s",
			prereq.LongVariable, needsRace(module+f.dir), f.name, f.dir),
		skip: "--- SKIP: " + f.name + " ",
	}
}

const (
	documents = "internal/testing/lab/vmtest/"
	tutorial  = "docs/install.md " + documents + "after.md"
)

// stockEntry follows documents on unmodified Debian hosts that have installed the package.
func stockEntry(name, release, arguments string) entry {
	return entry{
		name:    name,
		setup:   []string{"make -s deps-images", "make -s packages", "internal/testing/lab/images.sh " + release},
		command: "go run ./internal/testing/lab/vmtest -debian=" + release + " " + arguments,
	}
}
