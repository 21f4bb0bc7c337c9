package resource

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

var (
	initDirs = []string{"/etc/init.d", "/etc/rc.d/init.d"}
	// unitDirs are the directories of systemd.unit(5) that hold native system units.
	unitDirs = []string{"/etc/systemd/system", "/run/systemd/system", "/run/systemd/generator",
		"/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}
)

// InitName returns NAME for a path such as /etc/init.d/NAME, and "" for any other path.
func InitName(file string) string {
	if !slices.Contains(initDirs, filepath.Dir(file)) {
		return ""
	}
	return strings.TrimSuffix(filepath.Base(file), ".service")
}

// unitFor returns the systemd unit that replaces a missing init script, or "". All paths are below the
// directory root. A dangling link counts as a script, because it may lead to shared storage.
func unitFor(root, file string) string {
	exists := func(path ...string) bool {
		_, err := os.Lstat(filepath.Join(root, filepath.Join(path...)))
		return !errors.Is(err, fs.ErrNotExist)
	}
	name := InitName(file)
	if name == "" || exists(file) {
		return ""
	}
	unit := name + ".service"
	template, _, isInstance := strings.Cut(name, "@")
	for _, dir := range unitDirs {
		if exists(dir, unit) || isInstance && exists(dir, template+"@.service") {
			return unit
		}
	}
	return ""
}

// script runs the file of a script resource, or the unit that replaces it.
func (t *task) script() error {
	unit := unitFor("/", t.attr("file"))
	switch {
	case unit == "":
		return t.exec(t.ctx, t.call, append(t.call.Environment(), "PATH="+path), t.attr("file"), t.call.Action)
	case t.call.Action == "start":
		return t.startUnit(unit)
	case t.call.Action == "stop":
		return t.stopUnit(unit)
	}
	return t.expectUnit(unit, "active", "reloading", "refreshing")
}

func (t *task) startUnit(unit string) error {
	// reset-failed clears systemd's start rate limit. The error is ignored, because the command fails if
	// the unit is not loaded.
	_, _ = t.run("systemctl", "reset-failed", "--", unit)
	if _, err := t.run("systemctl", "start", "--", unit); err != nil {
		return err
	}
	return t.expectUnit(unit, "active", "reloading", "refreshing")
}

func (t *task) stopUnit(unit string) error {
	args := []string{"stop"}
	if t.stopWaitsForCmand(unit) {
		// Queue an ordinary stop first, so that systemd also stops the units that require this unit.
		_, _ = t.run("systemctl", "stop", "--no-block", "--", unit)
		args = append(args, "--job-mode=ignore-dependencies")
	}
	_, stopErr := t.run("systemctl", append(args, "--", unit)...)
	err := t.expectUnit(unit, "inactive", "failed")
	if err != nil && stopErr != nil {
		return stopErr
	}
	return err
}

// stopWaitsForCmand reports whether systemd may delay a unit's stop until cmand has exited, which would be
// a deadlock. During a system shutdown it assumes such a delay, because the unit may be ordered before
// cmand.service through other units.
func (t *task) stopWaitsForCmand(unit string) bool {
	if state, _ := t.run("systemctl", "is-active", "cmand.service"); state != "deactivating" {
		return false
	}
	system, _ := t.run("systemctl", "is-system-running")
	later, _ := t.run("systemctl", "show", "--value", "--property=Before", "--", unit)
	return system == "stopping" || slices.Contains(strings.Fields(later), "cmand.service")
}

// expectUnit fails unless the unit is in one of the states. A status check fails with
// notRunning only if systemd confirms that the unit is stopped.
func (t *task) expectUnit(unit string, states ...string) error {
	out, err := t.run("systemctl", "is-active", "--", unit)
	state, code := out[strings.LastIndexByte(out, '\n')+1:], -1
	switch {
	case slices.Contains(states, state):
		return nil
	case state == "" || strings.Contains(state, " "):
		return t.fail(code, "cannot determine the state of %s: %v", unit, err)
	case t.call.Action != "status":
		code = 1
	case state == "inactive" || state == "failed":
		code = notRunning
	}
	return t.fail(code, "%s is %s; see journalctl -u %s", unit, state, unit)
}
