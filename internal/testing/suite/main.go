// Command suite runs `make test` and `make test-unit` from the repository's root.
//
// Every test runs once. A failed test, a package that crashes or does not compile, and a
// failed linter each make the exit status 1. The summary lists the slowest, the skipped and
// the failed tests. Packages as arguments, or -run, select tests and leave out the linters.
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

// A simulated cluster does one thing at a time, so the race detector would only slow it down.
var sequentialPackages = []string{module + "internal/testing/sim", module + "internal/admin/scenario"}

// slowUnits start before the other unit tests, so that none runs on its own at the end.
var slowUnits = []string{module + "internal/cmand/daemon", module + "internal/web/luci", module + "internal/host/resource"}

func main() { os.Exit(run(os.Args[1:], os.Stdout)) }

func run(args []string, out io.Writer) int {
	flags := flag.NewFlagSet("suite", flag.ExitOnError)
	unit := flags.Bool("unit", false, "run only the tests that need neither root nor daemons")
	jobs := flags.Int("jobs", min(2*runtime.GOMAXPROCS(0), 6), "run `N` lab tests, and half as many other real-stack tests, at a time")
	record := flags.Bool("record", false, "after a successful run, rewrite "+slowFile)
	pattern := flags.String("run", "", "run only the top-level tests that match `REGEXP`")
	flags.Parse(args)

	r := newReport(out)
	selected := flags.Args()
	if len(selected) == 0 {
		selected = []string{"./..."}
	}
	listed, ok := r.step("go list", exec.Command("go", append([]string{"list"}, selected...)...))
	packages := without(strings.Fields(listed), labPackages)
	switch {
	case !ok:
	case *unit:
		r.test(goTest(packages, "-short", "-run="+*pattern), packages...)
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

// runAll runs three lanes concurrently. Real-stack tests mostly wait, but corosync must get
// the CPU promptly, so the CPU-bound lane runs at a lower priority.
func runAll(r *report, units []string, jobs int) {
	dir, ok := binaryDir(r)
	if !ok {
		return
	}
	defer os.RemoveAll(dir)

	var lanes sync.WaitGroup
	defer lanes.Wait()
	// Compile in sequence, or each lane would compile the same dependencies. The lab tests the
	// programs in bin/, so -race would not apply to them.
	lab := compile(r, dir, labPackages)
	labsEnded := make(chan struct{})
	lanes.Go(func() { drain(r, lab, jobs); close(labsEnded) })
	components := compile(r, dir, componentPackages, "-race")
	lanes.Go(func() { drain(r, components, (jobs+1)/2) })

	runMake := func(target string) {
		r.step("make "+target, nice(10, exec.Command("make", "-s", "-o", "build", target)))
	}
	runMake("packages") // the root package's tests install them
	lanes.Go(func() { runMake("check") })
	concurrent := without(units, sequentialPackages)
	rest := without(concurrent, slowUnits)
	concurrent = append(without(concurrent, rest), rest...)
	if sequential := without(units, concurrent); len(sequential) > 0 {
		lanes.Go(func() { r.test(nice(5, goTest(sequential, "-race=false")), sequential...) })
	}
	<-labsEnded // beside the labs these tests get almost no CPU time, and their clients time out
	r.test(nice(5, goTest(concurrent, "-race")), concurrent...)
}

// runSelected runs some tests, without the race detector.
func runSelected(r *report, packages []string, pattern string, jobs int) {
	matching, err := regexp.Compile(pattern)
	if !r.check("parse -run", err) {
		return
	}
	dir, ok := binaryDir(r)
	if !ok {
		return
	}
	defer os.RemoveAll(dir)
	units := without(packages, slices.Concat(labPackages, componentPackages))
	queue := compile(r, dir, without(packages, units))
	drain(r, slices.DeleteFunc(queue, func(j job) bool { return !matching.MatchString(j.test) }), jobs)
	if slices.Contains(units, module+"internal/testing/repo") {
		r.step("make packages", exec.Command("make", "-s", "-o", "build", "packages"))
	}
	if len(units) > 0 {
		r.test(goTest(units, "-run="+pattern), units...)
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
	return exec.Command("go", slices.Concat([]string{"test", "-json", "-vet=off", "-shuffle=on", "-timeout=20m", "-p=4"}, flags, packages)...)
}

func nice(level int, cmd *exec.Cmd) *exec.Cmd {
	return exec.Command("nice", append([]string{"-n", fmt.Sprint(level)}, cmd.Args...)...)
}

func without(all, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(excluded, s) })
}
