package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/testing/prereq"
)

// report prints results as they arrive from concurrent commands, and keeps them for the summary.
type report struct {
	began       time.Time
	allowsSkips bool

	mu      sync.Mutex
	out     io.Writer
	failed  []string
	skipped map[string][]string // test names by reason
	timings []timing            // of top-level tests
}

type timing struct {
	name    string
	seconds float64
}

func newReport(out io.Writer) *report {
	return &report{began: time.Now(), out: out, skipped: map[string][]string{}}
}

func (r *report) printf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, format, args...)
}

func (r *report) elapsed() time.Duration { return time.Since(r.began).Round(time.Second) }

func (r *report) ok(name string, seconds float64) {
	r.printf("ok  \t%s\t%.1fs\t(at %s)\n", name, seconds, r.elapsed())
}

func (r *report) fail(name, output string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "FAIL\t%s\n%s", name, output)
	r.failed = append(r.failed, name)
}

func (r *report) skip(name, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.skipped[reason] = append(r.skipped[reason], name)
}

func (r *report) ran(name string, seconds float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timings = append(r.timings, timing{name, seconds})
}

// check records a failure if err is not nil, and reports whether it is nil.
func (r *report) check(name string, err error) bool {
	if err != nil {
		r.fail(name, err.Error()+"\n")
	}
	return err == nil
}

// step runs a command that is not a test, and returns its standard output if it succeeds.
func (r *report) step(name string, cmd *exec.Cmd) (string, bool) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	began := time.Now()
	stdout, err := cmd.Output()
	if err != nil {
		r.fail(name, fmt.Sprintf("%s%s%v\n", stdout, &stderr, err))
		return "", false
	}
	r.ok(name, time.Since(began).Seconds())
	return string(stdout), true
}

func longestFirst(timings []timing) []timing {
	return slices.SortedFunc(slices.Values(timings), func(a, b timing) int { return cmp.Compare(b.seconds, a.seconds) })
}

// summarize prints the summary and returns the exit status. All commands must have ended.
func (r *report) summarize() int {
	r.printf("\nSlowest tests:\n")
	for _, t := range longestFirst(r.timings)[:min(15, len(r.timings))] {
		r.printf("%7.1fs  %s\n", t.seconds, t.name)
	}
	long := r.skipped[prereq.LongReason]
	delete(r.skipped, prereq.LongReason)
	skipped, missing := 0, false
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		r.list("Skipped ("+reason+")", r.skipped[reason])
		skipped += len(r.skipped[reason])
		missing = missing || !r.allowsSkips && !strings.HasPrefix(reason, prereq.NoHistory)
	}
	if len(long) > 0 {
		r.printf("\nmake test-long runs %d more tests.\n", len(long))
	}
	verdict, status := "PASS", 0
	if len(r.failed) > 0 {
		r.list("Failed", r.failed)
	}
	if len(r.failed) > 0 || len(r.timings) == 0 || missing {
		verdict, status = "FAIL", 1
	}
	r.printf("\n%s: %d tests ran, %d skipped, in %s\n", verdict, len(r.timings), skipped, r.elapsed())
	return status
}

func (r *report) list(heading string, names []string) {
	r.printf("\n%s:\n", heading)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		r.printf("  %s\n", name)
	}
}
