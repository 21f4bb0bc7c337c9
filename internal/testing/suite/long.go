package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// runLong runs or lists the entries of the long tier that match pattern, and returns the exit status.
func runLong(out io.Writer, pattern string, list bool) int {
	entries, err := selectEntries(pattern)
	if err != nil {
		fmt.Fprintln(out, err)
		return 1
	}
	if list {
		for _, e := range entries {
			fmt.Fprintln(out, e.name)
		}
		return 0
	}
	return runEntries(out, entries)
}

func selectEntries(pattern string) ([]entry, error) {
	matching, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("RUN is not a regular expression: %v", err)
	}
	entries, err := longEntries(os.DirFS("."))
	if err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e entry) bool { return !matching.MatchString(e.name) })
	if len(entries) == 0 {
		return nil, fmt.Errorf("no entry matches %q; make test-long LIST=1 lists them", pattern)
	}
	return entries, nil
}

// longRun is one run of the long tier.
type longRun struct {
	*report
	source   source          // as it was when the run began
	prepared map[string]bool // whether each setup command that has run succeeded
	passed   int
	skips    []string
}

// runEntries runs one entry at a time, because several at once would overload a small machine.
func runEntries(out io.Writer, entries []entry) int {
	s, err := readSource(os.DirFS("."), source{})
	if err = errors.Join(err, os.MkdirAll(stateDir, 0o755)); err != nil {
		fmt.Fprintf(out, "cannot record the progress in %s: %v\n", stateDir, err)
		return 1
	}
	r := &longRun{report: newReport(out), source: s, prepared: map[string]bool{}}
	earlier := 0
	for i, e := range entries {
		if loadResult(e.name).Passed == s.key(e) {
			earlier++
			continue
		}
		r.printf("run \t%s\t(%d of %d)\n", e.name, i+1, len(entries))
		r.run(e)
	}
	if len(r.skips) > 0 {
		r.list("Skipped", r.skips)
	}
	verdict, status := "PASS", 0
	if len(r.failed) > 0 {
		r.list("Failed", r.failed)
		verdict, status = "FAIL", 1
	}
	r.printf("\n%s: %d passed, %d passed earlier, %d failed, %d skipped, in %s; the logs are in %s\n",
		verdict, r.passed, earlier, len(r.failed), len(r.skips), r.elapsed(), stateDir)
	return status
}

func (r *longRun) run(e entry) {
	for _, command := range e.setup {
		if !r.prepare(command) {
			r.fail(e.name, "not run, because this failed: "+command+"\n")
			return
		}
	}
	began := time.Now()
	output, err := runLogged(e.name, e.command+e.seed)
	if e.failure != "" && strings.Contains(output, e.failure) {
		err = errors.New(e.failure)
	}
	switch {
	case err != nil:
		r.fail(e.name, describeFailure(e.name, output, err))
	case e.skip != "" && strings.Contains(output, e.skip):
		r.skips = append(r.skips, e.name)
	case r.check(e.name, r.record(e, output)):
		r.passed++
		r.ok(e.name, time.Since(began).Seconds())
	}
}

// record notes a pass, unless an input was edited during the run.
func (r *longRun) record(e entry, output string) error {
	if e.unkeyed != "" && strings.Contains(output, e.unkeyed) {
		r.printf("    \t%s will run again: %s\n", e.name, e.unkeyed)
		return nil
	}
	now, err := readSource(os.DirFS("."), r.source)
	key := r.source.key(e)
	if err != nil || now.key(e) != key {
		return err
	}
	return result{Passed: key}.save(e.name)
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
	log, err := os.Create(stateFile(name, ".log"))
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
	return fmt.Sprintf("%s%v; see %s\n", strings.Join(lines[max(0, len(lines)-40):], ""), err, stateFile(name, ".log"))
}
