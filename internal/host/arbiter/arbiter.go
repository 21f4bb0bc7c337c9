// Package arbiter runs corosync-qdevice, which obtains a vote from a corosync-qnetd server, and
// sets up its TLS certificates. corosync-qdevice reads its settings from corosync.
package arbiter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

const (
	program      = "corosync-qdevice"
	runDir       = "/run/corosync-qdevice" // where corosync-qdevice-tool expects the socket
	settingsFile = runDir + "/cmand-settings"

	pollInterval = time.Second
	maxBackoff   = 30 * time.Second
	stopTimeout  = 5 * time.Second
)

var qdevice = proc.Daemon{Name: program, LockFile: runDir + "/corosync-qdevice.pid", LogFile: "/var/log/cluster/qdevice.log"}

// Supervisor keeps corosync-qdevice running. The process and its vote outlive cmand.
type Supervisor struct {
	Log *slog.Logger

	mu       sync.Mutex
	settings conf.Arbiter
	stop     func() // stops the supervision and the process; nil without an arbiter
	status   atomic.Pointer[cluster.QuorumDevice]
	outdated atomic.Bool
}

var errOutdated = errors.New("this node waits for newer state, and leaves the vote to the other nodes")

// Check returns an error if this host lacks the program or the certificate needed to use an arbiter.
func Check(a conf.Arbiter) error {
	if _, err := exec.LookPath(program); err != nil {
		return errors.New("the arbiter requires corosync-qdevice; install the package of that name")
	}
	if _, err := os.Stat(filepath.Join(database, "cert9.db")); a.TLS && err != nil {
		return fmt.Errorf("there is no TLS certificate for the arbiter in %s; run 'cmand arbiter-setup %s'", database, a.Host)
	}
	return nil
}

// Configure starts, restarts or stops corosync-qdevice to match the given settings. If they are nil, it stops
// the process. Call Configure after corosync has loaded the same configuration.
func (s *Supervisor) Configure(a *conf.Arbiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop != nil {
		if a != nil && *a == s.settings {
			return
		}
		s.stop()
		s.stop = nil
		s.status.Store(nil)
	}
	if a == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	s.settings, s.stop = *a, func() { cancel(); wg.Wait() }
	s.status.Store(&cluster.QuorumDevice{Kind: cluster.DeviceArbiter, Name: a.Host, Votes: a.Votes, Problem: program + " is starting"})
	wg.Go(func() { s.supervise(ctx, *a) })
}

// Status returns the latest status without blocking, or nil if there is no arbiter.
func (s *Supervisor) Status() *cluster.QuorumDevice { return s.status.Load() }

// SetOutdated records whether cmand is waiting for a node with newer cluster state. corosync-qdevice is
// stopped during that wait, which leaves the vote to the other nodes.
func (s *Supervisor) SetOutdated(outdated bool) { s.outdated.Store(outdated) }

func (s *Supervisor) supervise(ctx context.Context, a conf.Arbiter) {
	p := process{settings: a}
	terminate := func() {
		if err := p.terminate(); err != nil {
			s.Log.Warn("cannot stop "+program+" cleanly", "err", err)
		}
	}
	defer terminate()
	// corosync-qdevice reads its settings only at startup, so stop a process that was started with other
	// settings.
	if started, _ := os.ReadFile(settingsFile); string(started) != fmt.Sprintln(a) {
		terminate()
	}
	seen := observer{settings: a}
	for {
		var output string
		err := errOutdated
		if s.outdated.Load() {
			terminate()
			p = process{settings: a}
		} else if err = p.ensure(); err == nil {
			output, err = queryStatus(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		s.status.Store(seen.observe(output, err, time.Now()))
		// Restart corosync-qdevice for a new certificate only while it is not connected to the arbiter, so
		// that the restart cannot cost a vote.
		if err == nil && !seen.connected && changedSince(database, settingsFile) {
			s.Log.Info("restarting " + program + " to load its new certificate")
			terminate()
			p = process{settings: a}
		}
		if wait.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

// changedSince reports whether a file in dir has changed since the file at path stamp was written. For the
// files in dir it uses the inode's change time, because tar restores modification times.
func changedSince(dir, stamp string) bool {
	started, err := os.Stat(stamp)
	if err != nil {
		return false
	}
	entries, _ := os.ReadDir(dir) // the error is ignored: the function Check reports a missing certificate database
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		var st syscall.Stat_t
		if syscall.Stat(filepath.Join(dir, e.Name()), &st) != nil {
			return false
		}
		changed := time.Unix(st.Ctim.Unix())
		// Ignore a change time in the future, which occurs after the clock has been set back.
		return changed.After(started.ModTime()) && changed.Before(time.Now())
	})
}

// process starts corosync-qdevice, and restarts it with exponential backoff.
type process struct {
	settings  conf.Arbiter
	child     *proc.Child // nil until this cmand has started corosync-qdevice
	startedAt time.Time
	backoff   time.Duration
}

// ensure returns nil if corosync-qdevice is running. Otherwise it returns the reason, and starts the
// process if the backoff has expired.
func (p *process) ensure() error {
	if pid, err := qdevice.PID(); err != nil || pid != 0 {
		return err
	}
	if err := Check(p.settings); err != nil {
		return err
	}
	problem := errors.New(program + " is starting")
	if p.child != nil {
		outcome := p.child.Outcome()
		if outcome == "" {
			return problem
		}
		problem = fmt.Errorf("%s ended (%s); see %s", program, outcome, qdevice.LogFile)
	}
	switch age := time.Since(p.startedAt); {
	case age < p.backoff:
		return problem
	case age > 2*maxBackoff:
		p.backoff = 0
	}
	p.startedAt, p.backoff = time.Now(), min(2*p.backoff+pollInterval, maxBackoff)
	err := errors.Join(os.MkdirAll(runDir, 0o770), os.WriteFile(settingsFile, fmt.Appendln(nil, p.settings), 0o644))
	if err == nil {
		p.child, err = qdevice.Start([]string{program, "-f"})
	}
	if err != nil {
		return err
	}
	return problem
}

func (p *process) terminate() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	return errors.Join(p.child.Stop(ctx), qdevice.Stop(ctx))
}
