package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// unit is the name of cmand's systemd unit; see contrib/systemd.
const unit = "cmand.service"

const (
	// extendEvery is how often cmand extends systemd's start timeout during startup. extendBy is the length
	// of each extension.
	extendEvery, extendBy = 10 * time.Second, time.Minute
	// statusEvery is how often the status is sent to systemd if WatchdogSec is not set.
	statusEvery = 5 * time.Second
	// purposeTime is the timeout for asking systemd why cmand is being stopped.
	purposeTime = 20 * time.Second
)

// notify sends states to systemd, if systemd started cmand (sd_notify(3)). Errors are ignored, because each
// message is either repeated later or the last one before exit.
func notify(states ...string) { _, _ = sd.SdNotify(false, strings.Join(states, "\n")) }

// status formats text as the status line that systemctl status shows.
func status(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", "; ") }

// extendStart extends systemd's start timeout until ctx is done, so that a slow start is not treated as hung.
// Name resolution, corosync and the other nodes can all delay the start.
func extendStart(ctx context.Context) {
	ticker := time.NewTicker(extendEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", extendBy.Microseconds()))
		case <-ctx.Done():
			return
		}
	}
}

// report notifies systemd that cmand is ready. It then sends the node's status and a keep-alive for as long
// as the event loop responds. Without the keep-alives, systemd kills and restarts cmand (WatchdogSec). The
// keep-alives continue after the event loop has exited, because the shutdown has its own timeouts.
func report(ctx context.Context, ask func(context.Context) (cluster.Status, error)) {
	notify(sd.SdNotifyReady)
	every := statusEvery
	if limit, err := sd.SdWatchdogEnabled(false); err == nil && limit > 0 {
		every = limit / 3
	}
	for ctx.Err() == nil {
		asking, cancel := context.WithTimeout(ctx, every)
		st, err := ask(asking)
		silent := asking.Err() != nil
		cancel()
		switch {
		case silent:
			continue
		case err != nil:
			notify(sd.SdNotifyWatchdog, status("Stopping"))
		default:
			notify(sd.SdNotifyWatchdog, status(summary(st)))
		}
		wait.Sleep(ctx, every)
	}
}

// summary describes in one line what this node is doing or waiting for.
func summary(st cluster.Status) string {
	var absent, fenced []string
	here, problem := 0, ""
	for _, m := range st.Members {
		if m.Configured && !m.Manager && !m.Local {
			absent = append(absent, m.Name)
		}
		if m.Local {
			problem = m.Problem
		}
		for _, f := range st.Fencing {
			if f.Node == m.ID {
				fenced = append(fenced, m.Name)
			}
		}
	}
	for _, s := range st.Services {
		if s.Owner == st.Local {
			here++
		}
	}
	away := ""
	if len(absent) > 0 {
		away = "; cmand not running on: " + strings.Join(absent, ", ")
	}
	switch {
	case !st.Quorate || st.Manager.ServiceRefusal == cluster.NoQuorum:
		return "Waiting for quorum" + away
	case problem != "":
		return "Cannot run services: " + problem
	case len(fenced) > 0:
		return "Waiting for the fencing of " + strings.Join(fenced, ", ")
	}
	return fmt.Sprintf("Quorate, services here: %d%s", here, away)
}

// purpose is the reason why cmand is being stopped.
type purpose int

const (
	toStop     purpose = iota // the services move to other nodes
	toRestart                 // a new cmand starts immediately
	toShutDown                // the host is shut down or rebooted
)

// askPurpose asks systemd why it is stopping cmand. Without systemd, or without an answer, it returns toStop,
// which leaves nothing running.
func askPurpose(ctx context.Context) (purpose, error) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return toStop, nil
	}
	ctx, cancel := context.WithTimeout(ctx, purposeTime)
	defer cancel()
	state, err := systemctl(ctx, "is-system-running")
	if strings.TrimSpace(state) == "stopping" {
		return toShutDown, nil
	}
	// Only an error without output is a failure: systemctl also exits with a nonzero status if the system is
	// merely degraded.
	if state == "" && err != nil {
		return toStop, err
	}
	jobs, err := systemctl(ctx, "list-jobs", "--no-legend")
	for line := range strings.Lines(jobs) { // columns: job ID, unit, type, state
		if f := strings.Fields(line); len(f) > 2 && f[1] == unit && f[2] == "restart" {
			return toRestart, nil
		}
	}
	return toStop, err
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	cmd, out := exec.Command("systemctl", args...), proc.Head(1<<20)
	cmd.Stdout = out
	err := proc.Run(ctx, cmd)
	if err != nil {
		err = fmt.Errorf("systemctl %s: %w", args[0], err)
	}
	return out.String(), err
}

// stateOfRelease is the end of the --version output and names the supported protocol versions, as in "state
// 6" or "state 6-7". Two releases can run in one cluster if they have a version in common.
var stateOfRelease = statePrefix + replica.Spoken().String()

const statePrefix = "state "

// mayFollow returns an error if the next cmand could not take over from this one: either the new cmand
// could not start, or its release is incompatible with the other nodes. `common` holds the protocol
// versions that all nodes support.
func mayFollow(ctx context.Context, p paths, common replica.Versions, log *slog.Logger) error {
	text, err := configuration(p, true, log)
	if err != nil {
		return err
	}
	c, _, err := usable(p.config, text)
	if err != nil || len(c.Nodes) == 1 {
		return err
	}
	installed, err := os.Executable() // an upgrade may have replaced the file at this path
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, purposeTime)
	defer cancel()
	release, err := versionOf(ctx, installed)
	_, numbers, _ := strings.Cut(release, statePrefix)
	if next, nerr := replica.ParseVersions(numbers); err != nil || nerr != nil || !next.Meets(common) {
		return fmt.Errorf("%s is now %q, but the cluster uses protocol version %s: %v", installed, release, common, cmp.Or(err, nerr))
	}
	return nil
}

// versionOf returns the output of program --version. It retries while the program file is still being
// written.
func versionOf(ctx context.Context, program string) (string, error) {
	for {
		out, err := exec.CommandContext(ctx, program, "--version").Output()
		if !errors.Is(err, syscall.ETXTBSY) {
			return strings.TrimSpace(string(out)), err
		}
		if wait.Sleep(ctx, 100*time.Millisecond) != nil {
			return "", err
		}
	}
}
