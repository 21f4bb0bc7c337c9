package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/sys/proc"
)

// leftovers lists the suffixes of files that editors and package managers leave next to scripts
// (docs/dev/rhcs/fencing-quorum.md, "Start script variables, notifications, small tools").
var leftovers = []string{"~", ",", ".cfsaved", ".rpmsave", ".rpmorig", ".rpmnew", ".swp", ",v", ".dpkg-old", ".dpkg-dist", ".dpkg-new"}

// scripts returns the executable files in dir, sorted bytewise by name. It skips names with a suffix in
// `leftovers`. A missing directory has no scripts.
func scripts(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var all []string
	for _, e := range entries { // ReadDir sorts by name
		path := filepath.Join(dir, e.Name())
		info, statErr := os.Stat(path) // Stat follows symlinks, so a link to a script counts
		if statErr != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 ||
			slices.ContainsFunc(leftovers, func(end string) bool { return strings.HasSuffix(e.Name(), end) }) {
			continue
		}
		all = append(all, path)
	}
	return all, err
}

// notify runs the scripts for one event, one at a time. It only logs their failures.
func (d *daemon) notify(ctx context.Context, ev event) {
	if ev.cman != "" {
		environment := []string{"CMAN_NOTIFICATION=" + ev.cman}
		if ev.cman == stateChange {
			environment = append(environment, "CMAN_NOTIFICATION_QUORUM="+ev.quorum)
		}
		if d.debug {
			environment = append(environment, "CMAN_NOTIFICATION_DEBUG=1")
		}
		d.all(ctx, d.dirs.cman, environment)
	}
	environment := d.variables(ev)
	d.all(ctx, d.dirs.alert, environment)
	d.all(ctx, filepath.Join(d.dirs.alert, ev.kind), environment)
	if carriesAlarm := ev.kind != "alarm" && ev.environment["ALARM"] != ""; carriesAlarm {
		d.all(ctx, filepath.Join(d.dirs.alert, "alarm"), environment)
	}
}

// variables returns the environment of the alert.d scripts.
func (d *daemon) variables(ev event) []string {
	environment := []string{"ALERT=" + ev.kind, "ALERT_TEXT=" + strings.ReplaceAll(ev.text, "\x00", ""), "ALERT_QUORUM=" + ev.quorum}
	members := map[string]string{"alert": ev.kind, "text": ev.text, "quorum": ev.quorum}
	for key, value := range ev.environment {
		environment = append(environment, "ALERT_"+key+"="+value)
		members[strings.ToLower(key)] = value
	}
	text, err := json.Marshal(members)
	if err != nil {
		d.log.Error("cannot write an event as JSON", "err", err)
	}
	return append(environment, "ALERT_JSON="+string(text))
}

func (d *daemon) all(ctx context.Context, dir string, environment []string) {
	paths, err := scripts(dir)
	if err != nil {
		d.log.Error("cannot read the script directory", "err", err)
	}
	getsMessages := slices.ContainsFunc(messageDirs, func(sub string) bool { return dir == filepath.Join(d.dirs.alert, sub) })
	for _, path := range paths {
		if getsMessages && takesMessages(path) {
			continue
		}
		if err := d.start(ctx, path, environment, true); err != nil {
			d.log.Warn("a script has failed", "script", path, "err", err)
		}
	}
}

// start runs a script. One that takes events waits for the others of its kind.
func (d *daemon) start(ctx context.Context, path string, environment []string, takesEvents bool) error {
	if takesEvents {
		d.running.Lock()
		defer d.running.Unlock()
	}
	if d.debug {
		d.log.Info("starting", "script", path)
	}
	return d.execute(ctx, path, environment)
}

// script is a recipient of the messages about hard stops.
type script struct {
	name          string // relative to alert.d, which identifies it on all members
	takesMessages bool   // it also gets those about alarms, and no events
}

// messageDirs are the directories below alert.d whose scripts get messages.
var messageDirs = []string{"", "alarm", "hardstop"}

// recipients lists the scripts for messages.
func (d *daemon) recipients() (all []script) {
	for _, dir := range messageDirs {
		paths, _ := scripts(filepath.Join(d.dirs.alert, dir)) // daemon.all logs the error
		for _, path := range paths {
			all = append(all, script{filepath.Join(dir, filepath.Base(path)), takesMessages(path)})
		}
	}
	return all
}

func (d *daemon) runScript(ctx context.Context, s script, ev event) error {
	return d.start(ctx, filepath.Join(d.dirs.alert, s.name), d.variables(ev), !s.takesMessages)
}

// takesMessages reports whether a script asks for messages in place of events, by a line near its beginning.
func takesMessages(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 4096)) // a script that cannot be read fails when it runs
	return bytes.Contains(head, []byte("\n# cmannotifyd: messages\n"))
}

// execute runs one script. If it is still running after d.limit, it is killed together with its child
// processes.
func (d *daemon) execute(ctx context.Context, path string, environment []string) error {
	ctx, cancel := context.WithTimeout(ctx, d.limit)
	defer cancel()
	cmd := exec.Command(path)
	cmd.Env = append(os.Environ(), environment...)
	if d.debug {
		cmd.Stdout, cmd.Stderr = d.output, d.output
	}
	err := proc.Run(ctx, cmd)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("killed because it took longer than %v", d.limit)
	}
	return err
}
