package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"fangnetz/internal/host/alert"
)

// sendTest implements --test. It returns the exit status.
func (d *daemon) sendTest(ctx context.Context, stdout, stderr io.Writer) (status int) {
	host, err := os.Hostname()
	var paths []string
	for _, dir := range d.testedDirs() {
		found, dirErr := alert.Scripts(dir)
		paths, err = append(paths, found...), errors.Join(err, dirErr)
	}
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("%s has no executable script; cmannotifyd(8) shows how to install one", d.dirs.alert)
	}
	if err != nil {
		fmt.Fprintln(stderr, "cmannotifyd:", err)
		return 1
	}
	ev := event{kind: "alarm", text: "test message from " + host, quorum: "1", environment: map[string]string{
		"STATE": "test", "ALARM": "test", "CODE": "test", "SUBJECT": host, "SEVERITY": "notice", "ACTION": "This is only a test."}}
	d.debug = true
	for _, path := range paths {
		if err := d.execute(ctx, path, d.variables(ev)); err != nil {
			fmt.Fprintf(stderr, "%s: %v\n", path, err)
			status = 1
		} else {
			fmt.Fprintf(stdout, "%s: done\n", path)
		}
	}
	if !d.runsElsewhere() {
		fmt.Fprintln(stderr, "cmannotifyd: the daemon is not running, so this node delivers no alerts; run systemctl enable --now cmannotifyd")
	}
	return status
}

// testedDirs returns the directories whose scripts get the test message.
func (d *daemon) testedDirs() []string {
	return []string{d.dirs.alert, filepath.Join(d.dirs.alert, "alarm")}
}

// runsElsewhere reports whether another process is cmannotifyd.
func (d *daemon) runsElsewhere() bool {
	files, _ := filepath.Glob(d.procDir + "/[0-9]*/comm") // the pattern is well-formed
	return slices.ContainsFunc(files, func(file string) bool {
		name, _ := os.ReadFile(file) // the process may have exited
		return string(name) == "cmannotifyd\n" && filepath.Base(filepath.Dir(file)) != strconv.Itoa(os.Getpid())
	})
}
