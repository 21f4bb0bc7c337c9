package resource

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// unitProperties holds the output of systemctl show.
type unitProperties map[string]string

func (t *task) showUnit(unit string) unitProperties {
	out, _ := t.run("systemctl", "show", "--property=LoadState,SubState,Type,RemainAfterExit,KillMode,ExecStart,ExecMainCode,Wants,Requires,ConsistsOf", "--", unit) // expectUnit reports a failure
	u := unitProperties{}
	for line := range strings.SplitSeq(out, "\n") {
		key, value, _ := strings.Cut(line, "=")
		u[key] = value
	}
	return u
}

// supervises reports whether the unit becomes inactive when its processes end.
func (u unitProperties) supervises() bool { return u["RemainAfterExit"] != "yes" }

// members returns the daemons for which an umbrella unit stands, such as postgresql@15-main.service. An umbrella
// runs nothing itself, and both starts and stops them.
func (t *task) members(u unitProperties) []string {
	if umbrella := u["ExecStart"] == "" || runsTrue.MatchString(u["ExecStart"]); u.supervises() || !umbrella {
		return nil
	}
	started := strings.Fields(u["Wants"] + " " + u["Requires"])
	return slices.DeleteFunc(strings.Fields(u["ConsistsOf"]), func(unit string) bool {
		return !slices.Contains(started, unit) || t.showUnit(unit)["Type"] == "oneshot"
	})
}

var runsTrue = regexp.MustCompile(`path=(\S*/)?true ;`)

// killed reports whether a unit has remained active after a signal has ended its main process.
func (u unitProperties) killed() bool {
	const bySignal = "2" // CLD_KILLED
	return u["SubState"] == "exited" && u["Type"] != "oneshot" && u["ExecMainCode"] == bySignal
}

func (t *task) startUnits(all []string) error {
	t.orderShutdown(all)
	// reset-failed clears systemd's start rate limit. The error is ignored, because the command fails if
	// the unit is not loaded.
	_, _ = t.run("systemctl", append([]string{"reset-failed", "--"}, all...)...)
	if _, err := t.run("systemctl", append([]string{"start", "--"}, all...)...); err != nil {
		return err
	}
	return t.checkUnits(all)
}

func (t *task) checkUnits(all []string) error {
	for _, name := range all {
		if err := t.expectUnit(name, "active", "reloading", "refreshing"); err != nil {
			return err
		}
	}
	return nil
}

// shutdownTarget stops after cmand.service in a shutdown of the host. An order relative to cmand.service itself would
// make a restart of cmand wait for a slow unit.
const shutdownTarget = "virt-guest-shutdown.target"

// orderShutdown makes systemd leave units to cmand in a shutdown of the host. The start does not depend on that.
func (t *task) orderShutdown(units []string) {
	written := false
	for _, unit := range units {
		file := fmt.Sprintf("/run/systemd/system/%s.d/cmand-shutdown.conf", unit) // cmand.conf would hide a packaged drop-in
		if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) && !t.mayFollow(unit, shutdownTarget) {
			_ = os.Mkdir(filepath.Dir(file), 0o755)
			written = os.WriteFile(file, []byte("# cmand stops this unit.\n[Unit]\nBefore="+shutdownTarget+"\n"), 0o644) == nil || written
		}
	}
	if written {
		_, _ = t.run("systemctl", "daemon-reload")
	}
}

// mayFollow reports whether a unit may be ordered after another. systemd would break a cycle by skipping a stop.
func (t *task) mayFollow(unit, other string) bool {
	seen := map[string]bool{}
	for next := []string{unit}; len(next) > 0 && !seen[other]; {
		out, err := t.run("systemctl", append([]string{"show", "--value", "--property=After", "--"}, next...)...)
		if err != nil {
			return true
		}
		next = nil
		for name := range strings.FieldsSeq(strings.NewReplacer(`"`, "", `\\`, `\`).Replace(out)) {
			if !seen[name] {
				seen[name], next = true, append(next, name)
			}
		}
	}
	return seen[other]
}

func (t *task) hostShutsDown() bool {
	if missingFile("/run/systemd/system") != "" {
		return false
	}
	state, _ := t.run("systemctl", "is-system-running")
	return state == "stopping"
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
	later, _ := t.run("systemctl", "show", "--value", "--property=Before", "--", unit)
	return t.hostShutsDown() || slices.Contains(strings.Fields(later), "cmand.service")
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
