package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/host/alert"
	"fangnetz/internal/sys/proc"
)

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
	paths, err := alert.Scripts(dir)
	if err != nil {
		d.log.Error("cannot read the script directory", "err", err)
	}
	getsMessages := slices.ContainsFunc(messageDirs, func(sub string) bool { return dir == filepath.Join(d.dirs.alert, sub) })
	for _, path := range paths {
		if getsMessages && alert.TakesMessages(path) {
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
		paths, _ := alert.Scripts(filepath.Join(d.dirs.alert, dir)) // daemon.all logs the error
		for _, path := range paths {
			all = append(all, script{filepath.Join(dir, filepath.Base(path)), alert.TakesMessages(path)})
		}
	}
	return all
}

func (d *daemon) runScript(ctx context.Context, s script, ev event) error {
	return d.start(ctx, filepath.Join(d.dirs.alert, s.name), d.variables(ev), !s.takesMessages)
}

// execute runs one script, and records the result for the doctor.
func (d *daemon) execute(ctx context.Context, path string, environment []string) error {
	err := d.runLimited(ctx, path, environment)
	// Only the scripts that --test runs are recorded, so that the administrator can always clear a failure.
	if slices.Contains(d.testedDirs(), filepath.Dir(path)) && ctx.Err() == nil {
		if err := d.results.Record(strings.TrimPrefix(path, d.dirs.alert+"/"), err); err != nil {
			d.log.Warn("cannot record the result of a script for cmand doctor", "script", path, "err", err)
		}
	}
	return err
}

// runLimited runs one script. If it is still running after d.limit, it is killed together with its child
// processes.
func (d *daemon) runLimited(ctx context.Context, path string, environment []string) error {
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
