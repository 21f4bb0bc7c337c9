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

// unit is cmand's, in contrib/systemd.
const unit = "cmand.service"

const (
	// extendEvery is how often a start under way reports to systemd, and extendBy
	// how long systemd then waits for the next word.
	extendEvery, extendBy = 10 * time.Second, time.Minute
	// statusEvery is how often the state is sent to systemd where it has no
	// watchdog.
	statusEvery = 5 * time.Second
	// purposeTime bounds the question why cmand is to end.
	purposeTime = 20 * time.Second
)

// notify tells systemd, if that has started cmand (sd_notify(3)). What does not
// reach it is said again, or was the last word.
func notify(states ...string) { _, _ = sd.SdNotify(false, strings.Join(states, "\n")) }

// status is the line that systemctl status shows.
func status(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", "; ") }

// extendStart keeps systemd from taking a slow start for one that hangs, until
// ctx ends: names, the ring and the others may take their time.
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

// report tells systemd that cmand has started, and then the node's state, as long
// as the event loop answers: systemd ends and restarts a cmand that it does not
// hear of (WatchdogSec). A loop that has ended has bounds of its own.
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

// summary is in one line what this node does, or waits for.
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

// purpose is what cmand is told to end for.
type purpose int

const (
	toStop     purpose = iota // its services are to run elsewhere
	toRestart                 // another cmand follows at once
	toShutDown                // the host is shut down or rebooted
)

// askPurpose asks systemd why it ends this cmand. Where there is no systemd, or
// no answer, it is to stop: then nothing is left behind.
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
	if state == "" && err != nil { // its exit status says only whether all is well
		return toStop, err
	}
	jobs, err := systemctl(ctx, "list-jobs", "--no-legend")
	for line := range strings.Lines(jobs) { // number, unit, type, state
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

// stateOfRelease ends what --version prints, as in "state 6" or "state 6-7":
// releases work side by side where they have a number in common.
var stateOfRelease = stateWord + replica.Spoken().String()

const stateWord = "state "

// mayFollow says why the next cmand could not take over from this one: it could
// not start, or is of a release that does not work beside those of the other
// nodes. Common is what all of these speak.
func mayFollow(ctx context.Context, p paths, common replica.Versions, log *slog.Logger) error {
	text, err := configuration(p, true, log)
	if err != nil {
		return err
	}
	c, _, err := usable(p.config, text)
	if err != nil || len(c.Nodes) == 1 {
		return err
	}
	installed, err := os.Executable() // whatever has that name now
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, purposeTime)
	defer cancel()
	release, err := versionOf(ctx, installed)
	_, numbers, _ := strings.Cut(release, stateWord)
	if next, nerr := replica.ParseVersions(numbers); err != nil || nerr != nil || !next.Meets(common) {
		return fmt.Errorf("%s is now %q, but the cluster uses protocol version %s: %v", installed, release, common, cmp.Or(err, nerr))
	}
	return nil
}

// versionOf is what a program prints with --version. One that is still being written is
// waited for.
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
