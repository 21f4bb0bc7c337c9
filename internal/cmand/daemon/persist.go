package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/sys/wait"
)

const (
	// persistTime is how long the daemon tolerates a hung or full disk before it exits. The other nodes wait
	// for this one meanwhile.
	persistTime = 2 * time.Minute
	// persistPause is the time between two attempts.
	persistPause = 5 * time.Second
	// stageTime limits the staging or activation of a new configuration. If staging times out, the update is
	// refused.
	stageTime = 30 * time.Second
)

// stateFiles writes cluster.conf, the record of the latest quorum, and the saved enable, disable, freeze,
// drain and lock settings. It writes in order, and outside the event loop.
type stateFiles struct {
	o              *Options
	storeDiskEpoch func(context.Context, local.Persist)
	active         []byte        // the configuration that was written or started with last; guarded by `writing`
	writing        chan struct{} // semaphore for writing cluster.conf and then the record
	recording      chan struct{} // semaphore for writing the record
	claim          StoredClaim   // the quorum record; guarded by the semaphore above
	recorded       bool          // whether `claim` is on disk; guarded by the same semaphore
}

// writeInOrder runs the write f, and stops waiting for it after limit. Writes run one at a time and in
// order, so that an abandoned write that finishes late cannot replace a newer one.
func (s *stateFiles) writeInOrder(ctx context.Context, limit time.Duration, f func() error) error {
	return inTime(ctx, limit, func(ctx context.Context) error {
		select {
		case s.writing <- struct{}{}:
			defer func() { <-s.writing }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		return f()
	})
}

// inTime runs the write f, and stops waiting for it after limit. f may still finish later.
func inTime(ctx context.Context, limit time.Duration, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the disk did not respond within %v", limit))
	defer cancel()
	_, err := wait.Call(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, f(ctx) })
	return err
}

// persist saves the cluster.conf, quorum record or watchdog mode that a holds. It retries for persistTime,
// because a full disk may soon have space again.
func (s *stateFiles) persist(ctx context.Context, a local.Persist) error {
	deadline := time.Now().Add(persistTime)
	for logged := false; ; logged = true {
		err := s.writeInOrder(ctx, time.Until(deadline), func() error { return s.persistOnce(a) })
		if err == nil {
			s.storeDiskEpoch(ctx, a)
		}
		if err == nil || ctx.Err() != nil || time.Until(deadline) <= persistPause {
			return err
		}
		if !logged {
			s.o.Log.Warn("cannot save cluster state; operations are suspended until the write succeeds", "for", time.Until(deadline).Round(time.Second), "err", err)
		}
		wait.Sleep(ctx, persistPause)
	}
}

// writeVital writes a file without which the daemon must exit. If the disk is full, it frees space by
// deleting the configurations kept for ccs_tool rollback, one at a time and the oldest first.
func (s *stateFiles) writeVital(path string, text []byte, mode fs.FileMode) error {
	err := s.o.Disk.WriteFile(path, text, mode)
	if !full(err) {
		return err
	}
	entries, _ := configEntries(s.o.StateDir)            // if the list is damaged, nothing is deleted
	for _, e := range entries[:max(0, len(entries)-1)] { // keep the last active configuration for LastConfig
		if os.Remove(configFile(s.o.StateDir, fileOf(e.Version))) != nil {
			continue // the file was probably deleted earlier
		}
		s.o.Log.Warn("the disk is full: removed an old configuration from the rollback history", "version", e.Version)
		if err = s.o.Disk.WriteFile(path, text, mode); !full(err) {
			break
		}
	}
	return err
}

// full reports whether err means a full disk or an exceeded quota.
func full(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func (s *stateFiles) persistOnce(a local.Persist) error {
	if a.Watchdog != "" && s.o.SetDisarmed != nil {
		return s.o.SetDisarmed(a.Watchdog == rgmanager.Disarmed)
	}
	if a.Config != "" {
		s.keepEdit([]byte(a.Config))
		if err := s.writeVital(s.o.Config, []byte(a.Config), 0o640); err != nil {
			return fmt.Errorf("cannot save the configuration received from the cluster: %w", err)
		}
		s.dropMarker()
		s.o.Log.Info("saved the configuration received from the cluster", "version", a.Version)
	}
	if a.Latest() == 0 {
		return nil
	}
	return s.remember(func(r *StoredClaim) { *r = r.After(a, s.o.Self.BootID) })
}

// stage stores a configuration next to the active one. An empty text removes the staged file.
func (s *stateFiles) stage(ctx context.Context, text string) error {
	return s.writeInOrder(ctx, stageTime, func() error {
		if text == "" {
			return s.o.Disk.Discard(s.o.Config)
		}
		_, err := s.o.Disk.Stage(s.o.Config, []byte(text))
		return err
	})
}
