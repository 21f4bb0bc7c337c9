package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"fangnetz/internal/host/alert"
)

// sendTest implements --test. It returns the exit status.
func (d *daemon) sendTest(ctx context.Context, stdout, stderr io.Writer) (status int) {
	general, err1 := alert.Scripts(d.dirs.alert)
	special, err2 := alert.Scripts(filepath.Join(d.dirs.alert, "alarm"))
	host, err3 := os.Hostname()
	paths, err := slices.Concat(general, special), errors.Join(err1, err2, err3)
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("%s has no executable script; cmannotifyd(8) shows how to install one", d.dirs.alert)
	}
	if err != nil {
		fmt.Fprintln(stderr, "cmannotifyd:", err)
		return 1
	}
	ev := event{kind: "alarm", text: "test message from " + host, quorum: "1", environment: map[string]string{
		"STATE": "test", "ALARM": "test", "CODE": "test", "SUBJECT": host, "SEVERITY": "notice", "ACTION": "Nothing is wrong."}}
	d.debug = true
	for _, path := range paths {
		if err := d.execute(ctx, path, d.variables(ev)); err != nil {
			fmt.Fprintf(stderr, "%s: %v\n", path, err)
			status = 1
		} else {
			fmt.Fprintf(stdout, "%s: done\n", path)
		}
	}
	return status
}
