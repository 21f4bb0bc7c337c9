package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// longOptions select entries of the long tier, and say how they run.
type longOptions struct {
	pattern string
	list    bool
	jobs    int
	search  bool
	again   bool
	budget  time.Duration // if it is not 0, the entries that have waited longest run for this time
}

// logDir holds a log for each entry.
const logDir = ".test-long"

func logFile(entry string) string {
	return filepath.Join(logDir, strings.NewReplacer("/", "_", " ", "_").Replace(entry)+".log")
}

// runLong runs or lists entries of the long tier, and returns the exit status.
func runLong(out io.Writer, o longOptions) int {
	entries, err := selectEntries(out, o)
	if err != nil {
		fmt.Fprintln(out, err)
		return 1
	}
	if o.list {
		for _, e := range entries {
			fmt.Fprintln(out, e.name)
		}
		return 0
	}
	return runEntries(out, entries, o)
}

// selectEntries returns the release run or the searches. Without o.search, a pattern selects from both.
func selectEntries(out io.Writer, o longOptions) ([]entry, error) {
	matching, err := regexp.Compile(o.pattern)
	if err != nil {
		return nil, fmt.Errorf("RUN is not a regular expression: %v", err)
	}
	entries, err := longEntries(os.DirFS("."))
	if err != nil {
		return nil, err
	}
	if !o.list {
		if err := updateResults(func(table results) { table.listOnly(entries) }); err != nil {
			return nil, err
		}
	}
	if o.search || o.pattern == "" {
		files, err := changedSinceRelease()
		if err != nil {
			fmt.Fprintf(out, "Every mutant belongs to the release run: %v\n", err)
		}
		changed := func(file string) bool { return err != nil || slices.Contains(files, file) }
		entries = slices.DeleteFunc(entries, func(e entry) bool { return e.isSearch(changed) != o.search })
	}
	entries = slices.DeleteFunc(entries, func(e entry) bool { return !matching.MatchString(e.name) })
	if len(entries) == 0 {
		return nil, fmt.Errorf("no entry matches %q; make test-long LIST=1 RUN=. lists them", o.pattern)
	}
	return entries, nil
}

// longRun is one run of the long tier.
type longRun struct {
	*report
	since, commit string          // see testedTree
	prepared      map[string]bool // whether each setup command that has run succeeded
	earlier       int             // entries that have passed before in this release

	counting sync.Mutex
	passed   int
	skips    []string
}

// runEntries runs the entries that have not passed in this release. With a budget or a selection, a pass exempts none.
func runEntries(out io.Writer, entries []entry, o longOptions) int {
	table, err := loadResults()
	if err = errors.Join(err, os.MkdirAll(logDir, 0o755)); err != nil {
		fmt.Fprintln(out, err)
		return 1
	}
	r := &longRun{report: newReport(out), prepared: map[string]bool{}}
	r.since, r.commit = testedTree()
	resumes := !o.again && o.budget == 0 && o.pattern == ""
	var due []entry
	for _, e := range entries {
		if last := table[e.name]; resumes && !e.repeats && last.since == r.since {
			r.printf("ok  \t%s\t(with commit %s)\n", e.name, last.commit)
			r.earlier++
		} else {
			due = append(due, e)
		}
	}
	if o.budget > 0 {
		longestWaitingFirst(due, table)
		due = withinBudget(due, table, o)
	} else {
		shortestFirst(due, table)
	}
	// All setups come first, because they replace files that running entries would use.
	due = slices.DeleteFunc(due, func(e entry) bool { return !r.setUp(e) })
	started, began := 0, time.Now()
	dispatch(due, o.jobs, func(e entry) bool {
		if o.budget > 0 && started > 0 && time.Since(began) >= o.budget {
			return false
		}
		started++
		r.printf("run \t%s\t(%d of %d)\n", e.name, started, len(due))
		return true
	}, r.run)
	if o.budget > 0 && started < len(entries) {
		r.printf("\nThe next run with a budget begins with the remaining %d entries.\n", len(entries)-started)
	}
	return r.conclude()
}

// conclude prints the summary and returns the exit status.
func (r *longRun) conclude() int {
	if len(r.skips) > 0 {
		r.list("Skipped", r.skips)
	}
	verdict, status := "PASS", 0
	if len(r.failed) > 0 {
		r.list("Failed", r.failed)
		verdict, status = "FAIL", 1
	}
	r.printf("\n%s: %d passed, %d passed earlier, %d failed, %d skipped, in %s; the logs are in %s\n",
		verdict, r.passed, r.earlier, len(r.failed), len(r.skips), r.elapsed(), logDir)
	return status
}

// run runs one entry and stores its result.
func (r *longRun) run(e entry) {
	began := time.Now()
	output, err := runLogged(e.name, e.command)
	if e.failure != "" && strings.Contains(output, e.failure) {
		err = errors.New(e.failure)
	}
	took, passed := time.Since(began).Seconds(), false
	r.counting.Lock()
	defer r.counting.Unlock()
	switch {
	case err != nil:
		r.fail(e.name, describeFailure(e.name, output, err))
	case e.skip != "" && strings.Contains(output, e.skip):
		reason, _, _ := strings.Cut(output[strings.Index(output, e.skip):], "\n")
		r.printf("skip\t%s\t%s\n", e.name, reason)
		r.skips = append(r.skips, e.name)
	default:
		r.passed++
		passed = true
		r.ok(e.name, took)
	}
	r.check(e.name, updateResults(func(table results) {
		last := table[e.name]
		last.since, last.began = "", began
		if passed {
			last.seconds, last.commit, last.since = int(math.Ceil(took)), r.commit, r.since
		}
		table[e.name] = last
	}))
}

// setUp runs an entry's setup commands, and fails the entry if one of them fails.
func (r *longRun) setUp(e entry) bool {
	for _, command := range e.setup {
		if !r.prepare(command) {
			r.fail(e.name, "not run, because this failed: "+command+"\n")
			return false
		}
	}
	return true
}

// prepare runs a setup command unless it has run before, and reports whether it succeeded.
func (r *longRun) prepare(command string) bool {
	if _, ran := r.prepared[command]; !ran {
		r.printf("    \t%s\n", command)
		output, err := runLogged(command, command)
		r.prepared[command] = err == nil
		if err != nil {
			r.printf("%s", describeFailure(command, output, err))
		}
	}
	return r.prepared[command]
}

// runLogged runs a shell command and returns its log, whose first line is the command.
func runLogged(name, command string) (string, error) {
	log, err := os.Create(logFile(name))
	if err != nil {
		return "", err
	}
	defer log.Close()
	fmt.Fprintln(log, "$", command)
	cmd := exec.Command("sh", "-c", command)
	cmd.Stdout, cmd.Stderr = log, log
	err = cmd.Run()
	output, readErr := os.ReadFile(log.Name())
	return string(output), errors.Join(err, readErr)
}

// describeFailure shows the end of a log.
func describeFailure(name, output string, err error) string {
	lines := slices.Collect(strings.Lines(output))
	return fmt.Sprintf("%s%v; see %s\n", strings.Join(lines[max(0, len(lines)-40):], ""), err, logFile(name))
}
