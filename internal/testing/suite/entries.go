package main

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"fangnetz/internal/testing/prereq"
)

// entry is one step of the long tier. It passes, fails and is resumed as a whole.
type entry struct {
	name    string
	setup   []string // shell commands that must succeed first; each runs once per run
	command string   // for the shell
	seed    string   // the end of the command, which differs in each run and is no input
	inputs  inputs
	alone   bool     // it needs an idle machine or a shared directory, so nothing runs beside it
	heavy   bool     // it emulates hosts, which keep a core busy, so it counts as two jobs
	random  bool     // a search that tries new cases in each run, so no pass is final
	mutates []string // a mutant's patched file and patch; a change of either puts it into the release run
	failure string   // output that means failure even with exit status 0
	skip    string   // output that means that nothing was tested
	unkeyed string   // output that means that a pass depended on more than the inputs
}

// longEntries returns the long tier of a source tree.
func longEntries(tree fs.FS) ([]entry, error) {
	tests, fuzzers, err := discover(tree)
	if err != nil {
		return nil, err
	}
	mutants, err := mutantEntries(tree)
	if err != nil {
		return nil, err
	}
	race, err := raceEntry(tree)
	if err != nil {
		return nil, err
	}
	var entries []entry
	for _, f := range tests {
		entries = append(entries, testEntry(f))
	}
	entries = append(entries, race, criterionEntry(), simulationEntry(), vulncheckEntry())
	entries = append(entries, mutants...)
	for _, f := range fuzzers {
		entries = append(entries, fuzzEntry(f))
	}
	return append(entries,
		stockEntry("container systemd", "bookworm", "-containers "+documents+"systemd.md"),
		stockEntry("container services", "bookworm", "-containers -volumes=witness,web,db "+documents+"servicehosts.md docs/from-rhcs.md "+documents+"services.md"),
		stockEntry("container shutdown", "bookworm", "-containers -hosts=3 "+documents+"shutdown.md"),
		stockEntry("container reboot three", "bookworm", "-containers -hosts=3 "+documents+"reboot.md"),
		stockEntry("container reboot pair", "bookworm", "-containers "+documents+"reboot.md"),
		stockEntry("vm tutorial bookworm", "bookworm", tutorial),
		stockEntry("vm storage bookworm", "bookworm", documents+"storage.md"),
		stockEntry("vm multipath", "bookworm", "-watchdog "+documents+"writer.md "+documents+"multipath.md"),
		previousReleaseEntry("container upgrade", "-watchdog", "upgrade.md"),
		previousReleaseEntry("container rollback", "", "rollback.md"),
		manualEntry("container production", "production.md"),
		manualEntry("container tasks", "tasks.md"),
		stockEntry("vm tutorial trixie", "trixie", tutorial),
		debian13Entry(),
		arm64Entry(),
	), nil
}

// soakTests are the tests of the lab that search for faults, and guard against no known one.
var soakTests = []goFunc{{labDir, "TestSoak"}, {labDir, "TestStalls"}}

func testEntry(f goFunc) entry {
	return entry{
		name:  f.dir + " " + f.name,
		setup: append([]string{"make -s deps-long", "make -s packages"}, platformSetup(f.name)...),
		command: fmt.Sprintf("%s=1 go test -v -count=1 -timeout=2h -race=%t -run='^%s$' ./%s",
			prereq.LongVariable, needsRace(module+f.dir), f.name, f.dir),
		inputs: inputs{tests: []goFunc{f}, programs: f.dir == labDir},
		heavy:  strings.HasPrefix(f.name, "TestStorage"),
		alone:  f.name == "TestWatchdogDrivers", // The clocks of its emulated hosts cannot be slowed.
		random: slices.Contains(soakTests, f),
		skip:   "--- SKIP: " + f.name + " ",
	}
}

// raceEntry depends on no document, because `make test` runs the same checks of them.
func raceEntry(tree fs.FS) (entry, error) {
	e := entry{
		name:    "race",
		setup:   []string{"make -s deps"},
		command: "go run ./internal/testing/suite -race",
		inputs:  inputs{programs: true},
		alone:   true, // It rebuilds bin/ and dist/.
	}
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && isGenerated(name) {
			return fs.SkipDir
		}
		dir := path.Dir(name)
		if isCode(name) && needsRace(module+dir) && !slices.Contains(e.inputs.suites, dir) {
			e.inputs.suites = append(e.inputs.suites, dir)
		}
		return err
	})
	return e, err
}

func criterionEntry() entry {
	return entry{
		name:    "criterion",
		setup:   []string{"make -s deps-build"},
		command: "make -s criterion",
		inputs:  inputs{tests: []goFunc{{simDir, "TestSchedules"}}},
		alone:   true, // It uses every core.
	}
}

func vulncheckEntry() entry {
	return entry{
		name:    "govulncheck",
		setup:   []string{"make -s deps-build"},
		command: "make -s vulncheck && echo the database can change",
		inputs:  inputs{programs: true},
		skip:    "NOT CHECKED",
		unkeyed: "the database can change",
	}
}

// simulationEntry runs the simulation from a fresh seed.
func simulationEntry() entry {
	return entry{
		name:    "simulation",
		random:  true,
		setup:   []string{"make -s deps-build"},
		command: "go test -v -count=1 -timeout=2h -run='^TestSchedules$' ./" + simDir + " -seeds=1000000000 -limit=30m",
		seed:    fmt.Sprintf(" -from=%d", rand.Uint32()),
		inputs:  inputs{tests: []goFunc{{simDir, "TestSchedules"}}},
		alone:   true, // It uses every core, and its limit is a time.
	}
}

func fuzzEntry(f goFunc) entry {
	return entry{
		name:    "fuzz " + f.dir + " " + f.name,
		setup:   []string{"make -s deps-build"},
		command: fmt.Sprintf("go test -run='^$' -fuzz='^%s$' -fuzztime=30s -fuzzminimizetime=10x ./%s", f.name, f.dir),
		inputs:  inputs{tests: []goFunc{f}},
		random:  true,
		alone:   true, // It uses every core, and its limit is a time.
	}
}

const (
	documents = labDir + "/vmtest/"
	tutorial  = "docs/install.md " + documents + "after.md"
)

// stockEntry follows documents on unmodified Debian hosts that have installed the package.
func stockEntry(name, release, arguments string) entry {
	followed := slices.DeleteFunc(strings.Fields(arguments), func(s string) bool { return !isDocument(s) })
	return entry{
		name:    name,
		setup:   []string{"make -s deps-images", "make -s packages", labDir + "/images.sh " + release},
		command: "go run ./" + labDir + "/vmtest -debian=" + release + " " + arguments,
		inputs:  inputs{commands: []string{labDir + "/vmtest"}, programs: true, files: followed},
		// Without KVM, two emulated hosts keep two cores busy.
		alone: !strings.Contains(arguments, "-containers"),
	}
}

// previousReleaseEntry follows a document that also installs the package of the previous release.
func previousReleaseEntry(name, options, document string) entry {
	e := stockEntry(name, "bookworm", "-containers -volumes=witness,web,db "+options+" "+documents+"writer.md "+documents+document)
	e.setup = append(e.setup, "testdata/previous/package dist/previous")
	return e
}

// manualEntry follows a document that runs the examples of the guides on the default pair.
func manualEntry(name, document string) entry {
	e := stockEntry(name, "bookworm", "-containers -watchdog -volumes=witness,web,db "+documents+"writer.md "+documents+"pair.md "+documents+document)
	for _, guide := range []string{"backup", "concepts", "monitoring", "operations", "production", "troubleshooting", "upgrade", "vms"} {
		e.inputs.files = append(e.inputs.files, "docs/"+guide+".md")
	}
	return e
}

// platformSetup returns what a test needs if its name has that of another platform.
func platformSetup(test string) []string {
	const deps = labDir + "/deps.sh build platforms"
	switch {
	case strings.Contains(test, "ARM64"):
		return []string{deps, "make -s -j1 deps-packages packages ARCH=arm64"}
	case strings.Contains(test, "RHEL"), strings.Contains(test, "SELinux"):
		return []string{deps}
	}
	return nil
}

// notEmulated lists the unit tests whose system calls qemu-user does not implement.
var notEmulated = []string{
	// It truncates the socket options SO_PEERGROUPS and TCP_INFO.
	"TestGroupsOfTheCallersProcessCount", "TestConfiguredAlgorithms",
	// It refuses to create PID namespaces.
	"TestOtherNameSpacesAreLeftAlone", "TestUnkillableMachineEndsItsHost", "TestMachinesAreKilledWithoutFood",
	"TestStuckCmandCostsItsMachines", "TestStuckCmandWithUnkillableMachineCostsItsHost",
	"TestKilledCmandAndKilledWatchdogCostNothing", "TestSleepOfTheWatchdogIsNoHunger",
}

// arm64Entry runs the product's unit tests under qemu-user.
func arm64Entry() entry {
	return entry{
		name:  "arm64",
		setup: append([]string{"make -s deps"}, platformSetup("ARM64")...),
		command: "GOFLAGS='-skip=" + strings.Join(notEmulated, "|") + "' " + labDir +
			`/arm64.sh make -s test-unit ARCH=arm64 JOBS=1 PKG="$(go list ./... | grep -v /internal/testing/ | xargs)"`,
		inputs: inputs{all: true},
		alone:  true, // Emulation is slow, and the tests have timeouts.
	}
}

// debian13Entry depends on those documents that the lab executes.
func debian13Entry() entry {
	return entry{
		name:    "debian13",
		setup:   []string{labDir + "/deps.sh debian13"},
		command: labDir + "/debian13.sh make test PKG= RUN=",
		inputs:  inputs{all: true, tests: []goFunc{{dir: labDir}}},
		alone:   true, // `make test` fills the machine.
	}
}
