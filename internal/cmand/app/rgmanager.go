package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

// managerUnit only sends requests to cmand, which also starts and stops it to show the real state.
const managerUnit = "cmand-rgmanager.service"

// manager keeps the state of `service rgmanager` and of `chkconfig rgmanager`.
type manager struct {
	file    string // has the state since this boot's first cmand
	stamp   string // exists once the unit is enabled along with cmand, which release 0.12 did not do
	enabled string // has the links of systemd's enabled units
}

const (
	managerStopped = `{"Format":1,"Stopped":true}` + "\n"
	managerStarted = `{"Format":1}` + "\n"
)

func managerOf(p paths) manager {
	return manager{filepath.Join(p.runDir, "rgmanager.json"), filepath.Join(p.stateDir, "rgmanager-unit.json"), "/etc/systemd/system/multi-user.target.wants"}
}

func (m manager) store(stopped bool) error {
	text := managerStarted
	if stopped {
		text = managerStopped
	}
	return atomicfile.Replace(m.file, []byte(text), 0o644)
}

// stopped reports whether a new cmand finds rgmanager stopped. After a boot, that needs `chkconfig rgmanager off`.
func (m manager) stopped() bool {
	if text, err := os.ReadFile(m.file); err == nil {
		return string(text) == managerStopped
	}
	return exists(m.stamp) && m.startsAtBoot(unit) && !m.startsAtBoot(managerUnit)
}

func (m manager) startsAtBoot(unit string) bool { return exists(filepath.Join(m.enabled, unit)) }

// begin returns the state for a new cmand. It enables the unit on a host that has enabled only cmand with release 0.12. If a
// write fails, rgmanager stays started.
func (m manager) begin() (stopped bool) {
	stopped = m.stopped()
	m.store(stopped)
	if exists(m.stamp) {
		return stopped
	}
	if target, err := os.Readlink(filepath.Join(m.enabled, unit)); err == nil {
		os.Symlink(filepath.Join(filepath.Dir(target), managerUnit), filepath.Join(m.enabled, managerUnit))
	}
	if m.startsAtBoot(managerUnit) || !m.startsAtBoot(unit) { // a later `systemctl enable cmand` enables both
		atomicfile.Replace(m.stamp, []byte(managerStarted), 0o644)
	}
	return stopped
}

// showStarted starts the unit, so that a stop of it takes effect.
func (m manager) showStarted() {
	if !m.stopped() {
		queueManagerJob("start")
	}
}

// queueManagerJob ignores dependencies, because the job must not start cmand again.
func queueManagerJob(verb string) {
	if os.Getenv("NOTIFY_SOCKET") != "" {
		ctx, cancel := context.WithTimeout(context.Background(), purposeTime)
		defer cancel()
		_, _ = systemctl(ctx, verb, "--no-block", "--job-mode=ignore-requirements", managerUnit) // the unit then shows a wrong state
	}
}

// managerCommand is `cmand rgmanager`, which the unit runs.
func managerCommand(p *paths, stderr io.Writer) *cli.Command {
	return &cli.Command{Name: "rgmanager", Hidden: true, HideHelpCommand: true, Action: func(c *cli.Context) error {
		verb := c.Args().First()
		if c.NArg() != 1 || verb != "start" && verb != "stop" {
			return usageError{errors.New("usage: cmand rgmanager start|stop")}
		}
		return switchManager(c.Context, *p, verb == "stop", stderr)
	}}
}

func switchManager(ctx context.Context, p paths, stop bool, stderr io.Writer) error {
	if stop && cmandStops(ctx) {
		return nil // cmand empties the node itself, by its shutdown_policy
	}
	answer, err := wire.New(p.socket).SwitchManager(ctx, wire.ManagerRequest{Stop: stop})
	switch {
	case err != nil && stop && (wire.Absent(err) || cmandStops(ctx)):
		return nil
	case err != nil:
		return fmt.Errorf("cannot reach cmand (%s); run service cman start", wire.SystemError(err))
	case answer.Result == cluster.InvalidOperation:
		fmt.Fprintf(stderr, "Stopping cman too, because %s.\n", answer.Problem)
		_, err := systemctl(ctx, "stop", "--job-mode=ignore-dependencies", unit)
		return err
	case answer.Result != cluster.Success:
		return fmt.Errorf("rgmanager is stopped, but the node is not empty:\n%s", answer.Problem)
	case answer.Problem != "":
		fmt.Fprintln(stderr, answer.Problem)
	}
	return nil
}

// cmandStops reports whether systemd is stopping cmand, or has been asked to.
func cmandStops(ctx context.Context) bool {
	jobs, _ := systemctl(ctx, "list-jobs", "--no-legend", unit) // without systemd, there is no job
	state, _ := systemctl(ctx, "is-system-running")
	return strings.Contains(jobs, " stop ") || strings.TrimSpace(state) == "stopping"
}
