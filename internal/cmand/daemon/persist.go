package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Persist writes cluster.conf, and then the record of the quorum that has formed.
// Who may form a cluster later rests on them. Nothing that depends on them leaves
// this node before both are on the disk.
//
// When it fails the daemon ends, after persistTime; what runs here continues until
// then. A full disk is no failure of the record, which needs no room, and rarely one
// of cluster.conf (writeVital). At its end the daemon stops the machines of this
// node, so that the others start them at once: without that they would fence it.
type Persist struct {
	On               cluster.NodeID
	Config           string                 // cluster.conf; empty: it stays
	rgmanager.Epochs                        // of the record; zero: it stays
	Cluster          string                 // its name
	Version          int                    // config_version in force
	Members          cluster.NodeIDs        // of the quorum
	QuorumDisk       bool                   // the epoch is also written there
	Watchdog         rgmanager.WatchdogMode // to apply and record; empty: it stays
}

// Record is the new record of a node whose host has this Self.Host. When the quorum of the old
// one is established, the rest stays: the version in force may still be on its way to the disk.
func (a Persist) Record(old Record, host string) Record {
	if a.Config == "" && a.Promised != 0 && a.Promised == old.Promised && a.Cluster == old.Cluster {
		old.Epochs = a.Epochs
		return old
	}
	return Record{Cluster: a.Cluster, Epochs: a.Epochs, Version: a.Version, Members: a.Members, Host: host}
}

// Node is this node.
func (a Persist) Node() cluster.NodeID { return a.On }

func (a Persist) String() string {
	text := "persist"
	if a.Watchdog != "" {
		text += " watchdog " + string(a.Watchdog)
	}
	if a.Config != "" {
		text += fmt.Sprintf(" version %d", a.Version)
	}
	if a.Latest() != 0 {
		text += fmt.Sprintf(" epoch %d, promised %d", a.Epoch, a.Latest())
	}
	return text
}

// persist begins to write what the effects that follow depend on.
func (c *Core) persist(a Persist) {
	c.persisting++
	c.queue(c.task(a, configKey))
}

// persisted takes the end of a Persist. After the last one, what was deferred is done.
func (c *Core) persisted(end rgmanager.Done) {
	if end.Error != "" {
		c.finish(fmt.Errorf("%s", end.Error))
		return
	}
	if c.persisting--; c.persisting == 0 {
		c.effects, c.deferred = append(c.effects, c.deferred...), nil
	}
}

// defers reports whether an effect has to wait for a Persist. After a crash this node
// would not know of the quorum that it is in now. Until then no other node may rely on
// what it says, and nothing may be begun here. Heartbeats, and what ends something
// here, need not wait.
func (c *Core) defers(e Effect) bool {
	if c.persisting == 0 {
		return false
	}
	switch e := e.(type) {
	case Send:
		return e.event
	case rgmanager.Reply:
		return true
	case Cancel:
		for _, h := range c.deferred {
			if t, ok := h.(*Task); ok && t == e.Task {
				return true
			}
		}
	case *Task:
		switch e.Action.(type) {
		case rgmanager.Start, rgmanager.Migrate, rgmanager.Convalesce, rgmanager.Fence, rgmanager.Unfence, rgmanager.Evict:
			return true
		}
	}
	return false
}

// withdraw drops a task that is held back, and reports whether it was.
func (c *Core) withdraw(t *Task) bool {
	i := slices.Index(c.deferred, Effect(t))
	if i >= 0 {
		c.deferred = slices.Delete(c.deferred, i, i+1)
	}
	return i >= 0
}

// dropDeferred drops the operations that were held back: the manager that decided on
// them is gone.
func (c *Core) dropDeferred() {
	var left []Effect
	for _, e := range c.deferred {
		switch e := e.(type) {
		case *Task:
			delete(c.work, e.key)
		case Cancel:
		default:
			left = append(left, e)
		}
	}
	c.deferred = left
}

const (
	// persistTime is how long a disk may take that does not answer, or is full,
	// before the daemon ends: the other nodes wait for this one until then.
	persistTime = 2 * time.Minute
	// persistPause is the time between two attempts.
	persistPause = 5 * time.Second
	// stageTime is the same for a configuration that is to be stored: an update is
	// refused then.
	stageTime = 30 * time.Second
)

// stateFiles writes cluster.conf, the quorum record and the intent, in order and off the loop.
type stateFiles struct {
	o              *Options
	storeDiskEpoch func(context.Context, Persist)
	writing        chan struct{} // holds one while cluster.conf is written, and the record after it
	recording      chan struct{} // holds one while the record is written
	record         Record        // of the one that holds recording
	recorded       bool          // likewise: the record is on the disk
}

// writeInOrder runs f, which writes, and gives it up after limit. The calls run one
// after the other, in their order: a write that was given up and ends late must not
// replace a newer one.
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

// inTime runs f, which writes, and gives it up after limit. It may end later.
func inTime(ctx context.Context, limit time.Duration, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the disk did not respond within %v", limit))
	defer cancel()
	_, err := wait.Call(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, f(ctx) })
	return err
}

// persist carries a Persist out. A disk that is full may have room again soon.
func (s *stateFiles) persist(ctx context.Context, a Persist) error {
	deadline := time.Now().Add(persistTime)
	for said := false; ; said = true {
		err := s.writeInOrder(ctx, time.Until(deadline), func() error { return s.persistOnce(a) })
		if err == nil {
			s.storeDiskEpoch(ctx, a)
		}
		if err == nil || ctx.Err() != nil || time.Until(deadline) <= persistPause {
			return err
		}
		if !said {
			s.o.Log.Warn("cannot save cluster state; operations are suspended until the write succeeds", "for", time.Until(deadline).Round(time.Second), "err", err)
		}
		wait.Sleep(ctx, persistPause)
	}
}

// writeVital writes a file without which the daemon ends. On a full disk the oldest
// configurations that are kept for ccs_tool rollback make room, one by one.
func (s *stateFiles) writeVital(path string, text []byte, mode fs.FileMode) error {
	err := s.o.Disk.WriteFile(path, text, mode)
	if !full(err) {
		return err
	}
	entries, _ := configEntries(s.o.StateDir)            // of a damaged list nothing is removed
	for _, e := range entries[:max(0, len(entries)-1)] { // the last one was in force here, see LastConfig
		if os.Remove(configFile(s.o.StateDir, fileOf(e.Version))) != nil {
			continue // removed before
		}
		s.o.Log.Warn("the disk is full: removed an old configuration from the rollback history", "version", e.Version)
		if err = s.o.Disk.WriteFile(path, text, mode); !full(err) {
			break
		}
	}
	return err
}

// full reports whether a disk, or a quota of it, has no room.
func full(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func (s *stateFiles) persistOnce(a Persist) error {
	if a.Watchdog != "" && s.o.SetDisarmed != nil {
		return s.o.SetDisarmed(a.Watchdog == rgmanager.Disarmed)
	}
	if a.Config != "" {
		s.keepEdit([]byte(a.Config))
		if err := s.writeVital(s.o.Config, []byte(a.Config), 0o640); err != nil {
			return fmt.Errorf("cannot save the configuration received from the cluster: %w", err)
		}
		s.o.Log.Info("saved the configuration received from the cluster", "version", a.Version)
	}
	if a.Latest() == 0 {
		return nil
	}
	return s.remember(func(r *Record) { *r = a.Record(*r, s.o.Self.Host) })
}

// stage stores a configuration beside the one in force; an empty one removes
// what was stored.
func (s *stateFiles) stage(ctx context.Context, text string) error {
	return s.writeInOrder(ctx, stageTime, func() error {
		if text == "" {
			return s.o.Disk.Discard(s.o.Config)
		}
		_, err := s.o.Disk.Stage(s.o.Config, []byte(text))
		return err
	})
}
