package main

import (
	"cmp"
	_ "embed"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

const slowFile = "internal/testing/suite/slow.txt"

// slow names the long real-stack tests, longest first. They start first, so that none runs
// on its own at the end. The list affects only the order.
//
//go:embed slow.txt
var slow string

// job is one real-stack test.
type job struct{ pkg, binary, test string }

// compile builds the packages' test binaries in dir and returns their tests in queue order.
func compile(r *report, dir string, packages []string, flags ...string) []job {
	var queue []job
	for _, pkg := range packages {
		binary := filepath.Join(dir, filepath.Base(pkg)+".test")
		args := slices.Concat([]string{"test", "-c", "-o", binary, "-vet=off", "-ldflags=-w"}, flags, []string{pkg})
		if _, ok := r.step("compile "+pkg, rareGC("go", args...)); !ok {
			continue
		}
		tests, ok := r.step("list "+pkg, inPackage(pkg, binary, "-test.list=^(Test|Fuzz|Example)"))
		if ok && tests == "" {
			r.check("list "+pkg, errors.New("no tests found"))
		}
		for test := range strings.FieldsSeq(tests) {
			queue = append(queue, job{pkg, binary, test})
		}
	}
	ascending := strings.Split(slow, "\n")
	slices.Reverse(ascending)
	rank := func(j job) int { return slices.Index(ascending, testName(j.pkg, j.test)) }
	slices.SortStableFunc(queue, func(a, b job) int { return cmp.Compare(rank(b), rank(a)) })
	return queue
}

// drain runs the queue in order, at most limit tests at a time.
func drain(r *report, queue []job, limit int) {
	// `go tool` would check the build of test2json again for every test.
	test2json, ok := r.step("find test2json", exec.Command("go", "tool", "-n", "test2json"))
	if !ok {
		return
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, limit)
	for _, j := range queue {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			r.test(inPackage(j.pkg, strings.TrimSpace(test2json), "-t", "-p", j.pkg, j.binary,
				"-test.v=test2json", "-test.timeout=15m", "-test.run=^"+j.test+"$"), testName(j.pkg, j.test))
		})
	}
	running.Wait()
}

func inPackage(pkg, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = strings.TrimPrefix(pkg, module)
	cmd.Env = append(cmd.Environ(), noExitSleep())
	return cmd
}

// writeSlow records the real-stack tests that took at least 30 seconds. The separate tests keep their order.
func writeSlow(timings []timing) error {
	var text strings.Builder
	for line := range strings.Lines(slow) {
		if separate.MatchString(strings.Fields(line)[1]) {
			text.WriteString(line)
		}
	}
	for _, t := range longestFirst(timings) {
		pkg, _, _ := strings.Cut(t.name, " ")
		queued := slices.Contains(labPackages, pkg) || slices.Contains(componentPackages, pkg)
		if queued && t.seconds >= 30 {
			text.WriteString(t.name + "\n")
		}
	}
	return os.WriteFile(slowFile, []byte(text.String()), 0o644)
}
