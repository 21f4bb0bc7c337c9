package main

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"regexp"
	"strings"

	"fangnetz/internal/testing/prereq"
)

// entry is one step of the long tier. It passes, fails and is resumed as a whole.
type entry struct {
	name    string
	setup   []string // shell commands that must succeed first; each runs once per run
	command string   // for the shell
	alone   bool     // it needs an idle machine or a shared directory, so nothing runs beside it
	heavy   bool     // it emulates hosts, which keep a core busy, so it counts as two jobs
	random  bool     // a search that tries new cases in each run
	rotates bool     // it is slow and has rarely found a fault, so it runs with the searches
	patch   string   // of a mutant; a new or edited one puts it into the release run
	repeats bool     // a pass does not last
	failure string   // output that means failure even with exit status 0
	skip    string   // output that means that nothing was tested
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
	var entries []entry
	for _, f := range tests {
		entries = append(entries, testEntry(f))
	}
	entries = append(entries, raceEntry(), simulationEntry(), vulncheckEntry())
	entries = append(entries, criterionEntries()...)
	entries = append(entries, mutants...)
	for _, f := range fuzzers {
		entries = append(entries, fuzzEntry(f))
	}
	return append(entries,
		stockEntry("container systemd", "bookworm", "-containers "+documents+"systemd.md"),
		stockEntry("container login", "bookworm", "-containers -hosts=1 "+documents+"login.md"),
		stockEntry("container services", "bookworm", "-containers -volumes=witness,web,db "+documents+"servicehosts.md docs/from-rhcs.md "+documents+"services.md"),
		stockEntry("container unmanaged guests", "bookworm", "-containers -hosts=1 "+documents+"unmanaged.md"),
		stockEntry("container shutdown", "bookworm", "-containers -hosts=3 "+documents+"shutdown.md"),
		stockEntry("container reboot three", "bookworm", "-containers -hosts=3 "+documents+"reboot.md"),
		stockEntry("container reboot pair", "bookworm", "-containers "+documents+"reboot.md"),
		stockEntry("vm tutorial bookworm", "bookworm", tutorial),
		stockEntry("container trial", "bookworm", "-containers -watchdog -hosts=3 "+documents+"beforetry.md "+trial),
		inRotation(stockEntry("vm trial", "bookworm", "-hosts=3 "+trial)),
		inRotation(stockEntry("vm storage bookworm", "bookworm", documents+"storage.md")),
		stockEntry("vm multipath", "bookworm", "-watchdog "+documents+"writer.md "+documents+"multipath.md"),
		stockEntry("vm backup", "bookworm", "-hosts=1 "+documents+"writer.md "+documents+"backup.md"),
		previousReleaseEntry("container upgrade", "-watchdog", "upgrade.md"),
		previousReleaseEntry("container rollback", "", "rollback.md"),
		stockEntry("container running guests", "bookworm", "-containers -watchdog -volumes=witness,web,db "+documents+"writer.md "+documents+"running.md"),
		stockEntry("container pacemaker", "bookworm", "-containers -watchdog -watchdog-timeout=5s -volumes=witness,web,spare,sbd "+documents+"writer.md "+documents+"pacemaker.md"),
		stockEntry("container month", "bookworm", "-containers -watchdog -hosts=3 -volumes=witness,db,spare,backup "+documents+"writer.md "+
			documents+"monthhosts.md "+documents+"monthbackup.md "+documents+"monthjoin.md"),
		stockEntry("container site", "bookworm", "-containers -watchdog -hosts=3 -volumes=web,db,spare "+documents+"writer.md "+documents+"site.md"),
		manualEntry("container production", "production.md"),
		manualEntry("container tasks", "tasks.md"),
		inRotation(stockEntry("vm tutorial trixie", "trixie", tutorial)),
		debian13Entry("test"),
		debian13Entry("test-slow"),
		debian13Entry("check"),
		inRotation(arm64Entry()),
	), nil
}

func inRotation(e entry) entry {
	e.rotates = true
	return e
}

// soakTests matches the tests of the lab that search for faults, and guard against no known one.
var soakTests = regexp.MustCompile(`^Test(Soak|Stalls.*|OrdinarySearch)$`)

func testEntry(f goFunc) entry {
	return entry{
		name:  f.dir + " " + f.name,
		setup: append([]string{"make -s deps-long", "make -s packages"}, platformSetup(f.name)...),
		command: fmt.Sprintf("%s=1 go test -v -count=1 -timeout=4h -race=%t -run='^%s$' ./%s",
			prereq.LongVariable, needsRace(module+f.dir), f.name, f.dir),
		heavy: strings.HasPrefix(f.name, "TestStorage") || strings.HasPrefix(f.name, "TestMirror"),
		// The simulation uses every core. The clocks of the emulated hosts of TestWatchdogDrivers cannot be slowed.
		alone:   f.dir == simDir || f.name == "TestWatchdogDrivers",
		random:  f.dir == labDir && soakTests.MatchString(f.name),
		rotates: f.dir == labDir && strings.HasPrefix(f.name, "TestDeafWith"),
		skip:    "--- SKIP: " + f.name + " ",
	}
}

func raceEntry() entry {
	return entry{
		name:    "race",
		setup:   []string{"make -s deps"},
		command: "go run ./internal/testing/suite -race",
		alone:   true, // It rebuilds bin/.
	}
}

// criterionEntries divides `make criterion`. Each part of the search continues the same ledger, so their order is free.
func criterionEntries() (entries []entry) {
	const sweeps, searches = 12, 4
	part := func(name string, i, parts int, command string) entry {
		return entry{
			name:    fmt.Sprintf("%s %d of %d", name, i+1, parts),
			setup:   []string{"make -s deps-build"},
			command: command,
			alone:   true, // It uses every core.
		}
	}
	for i := range sweeps {
		entries = append(entries, part("sweep", i, sweeps, fmt.Sprintf("make -s sweep PART=%d/%d", i+1, sweeps)))
	}
	for i := range searches {
		entries = append(entries, part("criterion", i, searches, fmt.Sprintf("make -s criterion LIMIT=%dm", 60/searches)))
	}
	return entries
}

func vulncheckEntry() entry {
	return entry{
		name:    "govulncheck",
		setup:   []string{"make -s deps-build"},
		command: "make -s vulncheck",
		skip:    "NOT CHECKED",
		repeats: true, // The database changes.
	}
}

// simulationEntry runs the simulation from a fresh seed.
func simulationEntry() entry {
	return entry{
		name:    "simulation",
		random:  true,
		setup:   []string{"make -s deps-build"},
		command: "go test -v -count=1 -timeout=4h -run='^TestSchedules$' ./" + simDir + fmt.Sprintf(" -seeds=1000000000 -limit=10m -from=%d", rand.Uint32()),
		alone:   true, // It uses every core, and its limit is a time.
	}
}

func fuzzEntry(f goFunc) entry {
	return entry{
		name:    "fuzz " + f.dir + " " + f.name,
		setup:   []string{"make -s deps-build"},
		command: fmt.Sprintf("go test -run='^$' -fuzz='^%s$' -fuzztime=30s -fuzzminimizetime=10x ./%s", f.name, f.dir),
		random:  true,
		alone:   true, // It uses every core, and its limit is a time.
	}
}

const (
	labDir    = "internal/testing/lab"
	documents = labDir + "/vmtest/"
	tutorial  = "-hosts=3 docs/install.md " + documents + "after.md"
	trial     = "docs/try.md " + documents + "aftertry.md"
)

// stockEntry follows documents on unmodified Debian hosts that have installed the package.
func stockEntry(name, release, arguments string) entry {
	return entry{
		name:    name,
		setup:   []string{"make -s deps-images", "make -s packages", labDir + "/images.sh " + release},
		command: "go run ./" + labDir + "/vmtest -debian=" + release + " " + arguments,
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
	return stockEntry(name, "bookworm", "-containers -watchdog -volumes=witness,web,db "+documents+"writer.md "+documents+"pair.md "+documents+document)
}

// platformSetup returns what a test needs if its name has that of another platform.
func platformSetup(test string) []string {
	const deps = labDir + "/deps.sh build platforms"
	switch {
	case strings.Contains(test, "ARM64"):
		return []string{deps, "make -s -j1 deps-packages packages ARCH=arm64"}
	case strings.Contains(test, "RHEL"), strings.Contains(test, "SELinux"):
		return []string{deps}
	case strings.Contains(test, "MixedLibvirt"), strings.Contains(test, "Debian13"):
		return []string{labDir + "/deps.sh libvirt13"}
	}
	return nil
}

// notEmulated lists the unit tests whose system calls qemu-user does not implement.
var notEmulated = []string{
	// It truncates the socket option SO_PEERGROUPS.
	"TestGroupsOfTheCallersProcessCount",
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
		alone: true, // Emulation is slow, and the tests have timeouts.
	}
}

func debian13Entry(target string) entry {
	return entry{
		name:    "debian13 " + target,
		setup:   []string{labDir + "/deps.sh debian13", labDir + "/debian13.sh make -s -j1 deps packages"},
		command: labDir + "/debian13.sh make -j1 " + target + " PKG= RUN=",
		alone:   true, // `make test` fills the machine.
	}
}
