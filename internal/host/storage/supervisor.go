// Package storage starts, supervises and stops a node's shared storage: dlm_controld, lvmlockd, the
// lockspaces of shared volume groups, and the GFS2 mounts in fstab. All of them outlive a restart of
// cmand. The package also finds and probes the storage that VM disks depend on (see Survey). It contains
// no locking logic, and does not activate the disks of VMs.
package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/wait"
)

// Service is a part of the storage that an administrator can start and stop, named after its RHCS init
// script.
type Service string

// The services.
const (
	CLVMD Service = "clvmd"
	GFS2  Service = "gfs2"
)

// Valid reports whether s names a service.
func (s Service) Valid() bool { return s == CLVMD || s == GFS2 }

// Demand tells the supervisor whether to start the storage, wait or stop it. It is a cluster.StorageDemand
// together with the configuration that was active at the same moment.
type Demand struct {
	Conf *conf.Config
	cluster.StorageDemand
}

// Cluster is the supervisor's view of cmand.
type Cluster interface {
	StorageDemand(ctx context.Context) (Demand, error)
	ReportStorage(report cluster.Storage)
}

// Options configure a Supervisor.
type Options struct {
	Host   Host
	RunDir string
	// FenceCommand is the command line that dlm_controld runs, through a wrapper script, to fence a node.
	FenceCommand []string
	// OnChange is called when a service has started or stopped.
	OnChange func(service Service, running bool)
	Log      *slog.Logger
}

// Supervisor repeatedly compares the state of the storage with the Demand, and starts or stops what
// differs.
type Supervisor struct {
	Options
	busy chan struct{} // guards the fields below; a channel, so that waiting for the lock can be canceled

	cluster    Cluster
	progress   progress
	saved      progress
	report     cluster.Storage
	joined     map[string]bool // lockspaces that this node has joined; kept until no member has them
	joinAfter  time.Time       // earliest next attempt to join the lockspaces of other nodes
	leaveSince time.Time
}

// progress records which start steps have finished, and which services an administrator has stopped. It is
// saved for a restarted cmand, and kept until the node leaves the cluster or reboots. A finished step is not
// repeated, so that a file system that an administrator has unmounted stays unmounted.
type progress struct {
	Format       int  `json:"format"`
	DLM          bool `json:"dlm"` // this node may hold DLM locks; set before dlm_controld starts
	LocksStarted bool `json:"locks_started"`
	Mounted      bool `json:"mounted"`
	CLVMDStopped bool `json:"clvmd_stopped"` // an administrator has stopped clvmd
	GFS2Stopped  bool `json:"gfs2_stopped"`
}

const (
	progressFile   = "storage.json"
	progressFormat = 1

	waitInterval  = 200 * time.Millisecond // poll interval while a step waits for a condition
	checkInterval = time.Second            // poll interval while the storage is ready or stopped
	retryInterval = 5 * time.Second        // poll interval in all other states
)

// New returns a supervisor and its first report. The supervisor continues from the state that an earlier
// cmand process saved.
func New(o Options, c *conf.Config) (*Supervisor, cluster.Storage) {
	s := &Supervisor{Options: o, busy: make(chan struct{}, 1), joined: map[string]bool{}}
	text, err := os.ReadFile(filepath.Join(o.RunDir, progressFile))
	if err != nil || json.Unmarshal(text, &s.progress) != nil || s.progress.Format != progressFormat {
		// Starting from scratch is safe, because every step can be repeated.
		s.progress = progress{Format: progressFormat}
	}
	s.saved = s.progress
	next := s.nextStep(Demand{Conf: c})
	s.publish(next.state, next.reason)
	return s, s.report
}

// HoldsLocks reports whether the kernel has lockspaces of a DLM that cmand supervises. It must
// be called before Run.
func (s *Supervisor) HoldsLocks() bool { return s.report.DLM && len(s.report.Lockspaces) > 0 }

// Run supervises the storage until ctx is canceled or StorageDemand fails. It does not stop the storage
// when it returns.
func (s *Supervisor) Run(ctx context.Context, c Cluster) {
	for {
		interval := retryInterval
		err := s.locked(ctx, c, func(Demand) error {
			s.reconcile(ctx)
			switch s.report.State {
			case cluster.StorageStarting:
				interval = waitInterval
			case cluster.StorageReady, cluster.StorageStopped:
				interval = wait.Aligned(checkInterval)
			}
			return nil
		})
		if err != nil || wait.Sleep(ctx, interval) != nil {
			return
		}
	}
}

func (s *Supervisor) locked(ctx context.Context, c Cluster, do func(Demand) error) error {
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	case <-ctx.Done():
		return fmt.Errorf("another storage operation is still running: %w", context.Cause(ctx))
	}
	s.cluster = c
	demand, err := c.StorageDemand(ctx)
	if err != nil {
		return err
	}
	return do(demand)
}

// reconcile runs the remaining start steps (DLM, volume groups, GFS2 mounts) until one fails, one has to wait,
// or none is left. If the node is leaving, it stops the storage instead.
func (s *Supervisor) reconcile(ctx context.Context) {
	for taken := map[string]bool{}; ; {
		demand, err := s.cluster.StorageDemand(ctx)
		if err != nil {
			return
		}
		if demand.Leave {
			s.leave(ctx, demand.Shutdown)
			return
		}
		next := s.nextStep(demand)
		switch {
		case next.run == nil:
			s.publish(next.state, next.reason)
			s.joinNewGroups(ctx, demand)
			return
		case demand.Wait != "":
			s.publish(cluster.StorageStarting, demand.Wait)
			return
		case !s.progress.DLM || !demand.Announced:
			s.progress.DLM = true
			s.publish(next.state, next.reason)
			return
		case taken[next.reason]:
			s.publish(cluster.StorageFailed, "a lock daemon exited after "+next.reason+"; see the system log")
			return
		case s.report.State != cluster.StorageFailed: // during a retry, keep reporting the error
			s.publish(next.state, next.reason)
		}
		taken[next.reason] = true
		if err := next.run(ctx); err != nil {
			if ctx.Err() == nil {
				s.publish(cluster.StorageFailed, err.Error())
			}
			return
		}
	}
}

// publish saves the progress and reports a change to the cluster.
func (s *Supervisor) publish(state cluster.StorageState, reason string) {
	report := cluster.Storage{State: state, Reason: reason, DLM: s.progress.DLM}
	if report.DLM {
		report.Lockspaces = s.Host.Lockspaces()
	}
	if used := s.progress.DLM || s.saved.DLM; used && s.progress != s.saved {
		text, _ := json.Marshal(s.progress) // Marshal cannot fail for this type.
		if err := atomicfile.WriteFile(filepath.Join(s.RunDir, progressFile), text, 0o644); err != nil {
			s.Log.Warn("cannot save the state of shared storage", "err", err)
		}
		s.saved = s.progress
	}
	if report.Equal(s.report) {
		return
	}
	if state == cluster.StorageFailed || state == cluster.StorageUnavailable {
		s.Log.Error("shared storage is not ready", "state", state, "reason", reason)
	}
	if s.report = report; s.cluster != nil {
		s.cluster.ReportStorage(report)
	}
}

var errTimeout = errors.New("timed out")

// await polls until done returns true.
func await(ctx context.Context, timeout time.Duration, done func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errTimeout)
	defer cancel()
	for !done() {
		if err := wait.Sleep(ctx, waitInterval); err != nil {
			return err
		}
	}
	return nil
}
