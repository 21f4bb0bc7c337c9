// Command suite runs `make test`, `make test-slow`, `make test-unit`, `make test-long` and
// `make test-search` from the repository's root.
//
// Every test runs once. A failed test, and a package that crashes or does not compile, make
// the exit status 1. So does a skipped test, except with -unit. The summary lists the slowest,
// the skipped and the failed tests. Packages as arguments, or -run, select tests.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
)

const module = "fangnetz/"

// The real-stack packages start daemons and guests. Each of their tests runs in its own
// process, taken from a queue.
var (
	labPackages       = []string{module + "internal/testing/lab"}
	componentPackages = []string{module + "internal/host/hypervisor", module + "internal/host/corosync"}
)

// separate matches the slowest lab tests, and slow ones whose capability has another test. Only -slow and a selection run them.
var separate = regexp.MustCompile(`^Test(SharedStorage|SameVM|Upgrade|Arbiter|GuestCluster|Fabric|Genkey|Switchover|ServiceDisk|Ccs)$`)

// The simulation only computes, for minutes. With -slow, it takes the CPU time that the lab leaves. The regular run has
// only the schedules that have once failed.
const (
	simulation  = module + "internal/testing/sim"
	regressions = "^Test(Kept|Open)$"
)

// sequential lists the packages, or folders of packages, that do one thing at a time. The race
// detector would only slow them down.
var sequential = []string{
	"internal/core", "internal/model/cluster", "internal/model/conf", "internal/model/domxml", "internal/model/timing",
	"internal/admin/scenario", "internal/testing/repo", "internal/testing/sim",
}

// needsRace reports whether a package's tests run under the race detector in the long tier. The lab tests the
// programs in bin/, to which the detector would not apply.
func needsRace(pkg string) bool {
	inside := func(dir string) bool { return strings.HasPrefix(pkg+"/", module+dir+"/") }
	return !slices.ContainsFunc(sequential, inside) && !slices.Contains(labPackages, pkg)
}

// slowUnits start before the other unit tests, so that none runs on its own at the end.
var slowUnits = []string{
	module + "internal/cmand/daemon", module + "internal/web/luci", module + "internal/host/resource",
	module + "internal/host/fence", module + "internal/host/watchdog", module + "internal/cmand/app",
}

func main() { os.Exit(run(os.Args[1:], os.Stdout)) }

func run(args []string, out io.Writer) int {
	flags := flag.NewFlagSet("suite", flag.ExitOnError)
	unit := flags.Bool("unit", false, "run only the tests that need neither root nor daemons")
	slow := flags.Bool("slow", false, "run only the slow lab tests and the simulation, which the regular run leaves out")
	jobs := flags.Int("jobs", min(2*runtime.GOMAXPROCS(0), 6), "run `N` long entries, lab tests or packages of -unit, and half as many other real-stack tests, at a time")
	record := flags.Bool("record", false, "after a successful run, rewrite "+slowFile)
	pattern := flags.String("run", "", "run only the top-level tests that match `REGEXP`")
	long := flags.Bool("long", false, "run the long tier's release run, or the entries whose names match -run")
	search := flags.Bool("search", false, "with -long, run the searches instead")
	budget := flags.Duration("budget", 0, "with -long, run the entries that have waited longest, and start none after this `time`")
	again := flags.Bool("again", false, "with -long, also run the entries that have passed")
	list := flags.Bool("list", false, "with -long, only list the entries")
	race := flags.Bool("race", false, "run the regular tests of the concurrent packages under the race detector")
	flags.Parse(args)
	if *long {
		return runLong(out, longOptions{pattern: *pattern, list: *list, jobs: max(*jobs, 1), search: *search, budget: *budget, again: *again})
	}

	r := newReport(out)
	r.allowsSkips = *unit
	selected := flags.Args()
	if len(selected) == 0 {
		selected = []string{"./..."}
	}
	listed, ok := r.step("go list", exec.Command("go", append([]string{"list"}, selected...)...))
	packages := without(strings.Fields(listed), labPackages)
	switch {
	case !ok:
	case *unit:
		r.test(goTest(packages, "-short", "-run="+*pattern, fmt.Sprint("-p=", max(*jobs, 1))), packages...)
	case *slow:
		together(
			func() { runSelected(r, labPackages, separate.String(), max(*jobs, 1)) },
			func() { r.test(nice(10, goTest([]string{simulation}, "-skip="+regressions)), simulation) })
	case *race:
		concurrent := slices.DeleteFunc(packages, func(pkg string) bool { return !needsRace(pkg) })
		runSelected(r, concurrent, *pattern, max(*jobs/2, 1), "-race")
	case flags.NArg() > 0 || *pattern != "":
		runSelected(r, strings.Fields(listed), *pattern, max(*jobs, 1))
	default:
		runAll(r, without(packages, componentPackages), max(*jobs, 1))
		if *record && len(r.failed) == 0 {
			r.check("record durations", writeSlow(r.timings))
		}
	}
	return r.summarize()
}

// runAll runs the unit tests, and then the lab. Beside the lab, unit
// tests would get so little CPU time that their clients time out.
func runAll(r *report, units []string, jobs int) {
	dir, ok := binaryDir(r)
	if !ok {
		return
	}
	defer os.RemoveAll(dir)

	// The tree is compiled before the steps that share the result. Otherwise each of them would
	// compile the same dependencies.
	together(
		func() { r.step("make packages", rareGC("make", "-s", "packages")) }, // also builds bin/
		func() { r.step("compile the tests", rareGC("go", "list", "-export", "-deps", "-test", "./...")) })

	rest := without(units, append([]string{simulation}, slowUnits...))
	units = append(without(units, append(rest, simulation)), rest...)
	// The component tests mostly wait, so they run beside all others. corosync must get the CPU
	// promptly, so the unit tests have a lower priority.
	var components sync.WaitGroup
	defer components.Wait()
	components.Go(func() { drain(r, compile(r, dir, componentPackages), max(jobs/2, 1)) })
	var lab []job
	together(
		func() { r.test(nice(5, goTest(units)), units...) },
		func() { lab = compile(r, dir, labPackages) })
	together(
		func() {
			drain(r, slices.DeleteFunc(lab, func(j job) bool { return separate.MatchString(j.test) }), jobs)
		},
		func() { r.test(nice(19, goTest([]string{simulation}, "-run="+regressions)), simulation) })
}

// together runs functions concurrently and waits for them.
func together(lanes ...func()) {
	var running sync.WaitGroup
	for _, lane := range lanes {
		running.Go(lane)
	}
	running.Wait()
}

// rareGC returns a command that collects garbage less often, which saves the compiler a sixth of
// its CPU time. The real-stack tests keep the default, because they run the product.
func rareGC(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = append(cmd.Environ(), "GOGC=400")
	return cmd
}

// runSelected runs some tests, built with the given flags.
func runSelected(r *report, packages []string, pattern string, jobs int, flags ...string) {
	matching, err := regexp.Compile(pattern)
	if !r.check("parse -run", err) {
		return
	}
	dir, ok := binaryDir(r)
	if !ok {
		return
	}
	defer os.RemoveAll(dir)
	if slices.Contains(packages, module+"internal/testing/repo") {
		r.step("make packages", rareGC("make", "-s", "packages")) // also builds bin/
	} else if slices.Contains(packages, labPackages[0]) {
		r.step("make build", rareGC("make", "-s", "build"))
	}
	units := without(packages, slices.Concat(labPackages, componentPackages))
	queue := compile(r, dir, without(packages, units), flags...)
	drain(r, slices.DeleteFunc(queue, func(j job) bool { return !matching.MatchString(j.test) }), jobs)
	if len(units) > 0 {
		r.test(goTest(units, append(flags, "-run="+pattern)...), units...)
	}
}

// binaryDir creates the directory for the test binaries, open to tests that drop root.
func binaryDir(r *report) (dir string, ok bool) {
	dir, err := os.MkdirTemp("", "fangnetz-suite-")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	return dir, r.check("create a temporary directory", err)
}

func goTest(packages []string, flags ...string) *exec.Cmd {
	cmd := rareGC("go", slices.Concat([]string{"test", "-json", "-vet=off", "-shuffle=on", "-timeout=20m", "-p=6"}, flags, packages)...)
	cmd.Env = append(cmd.Env, noExitSleep())
	return cmd
}

func nice(level int, cmd *exec.Cmd) *exec.Cmd {
	niced := exec.Command("nice", append([]string{"-n", fmt.Sprint(level)}, cmd.Args...)...)
	niced.Env = cmd.Env
	return niced
}

// noExitSleep returns the variable that keeps the race detector from sleeping for a second at
// each exit. Many tests start their own binary as a child process.
func noExitSleep() string { return "GORACE=atexit_sleep_ms=0 " + os.Getenv("GORACE") }

func without(all, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(excluded, s) })
}
