package daemon

import (
	"context"
	"log/slog"
	"sync"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// link gives the components of the daemon, such as voting and keyRotation, access to the event loop and,
// through the loop, to the other members.
type link struct {
	self    cluster.NodeID // this node
	runID   string         // ID of this cmand run; keeps the IDs of questions unique across restarts
	log     *slog.Logger
	asks    chan func() []local.Effect // functions that the event loop runs between deliveries
	stopped chan struct{}              // closed when the loop has ended
	outbox  chan []byte                // messages to multicast, in order
	wg      sync.WaitGroup             // goroutines that may touch VMs, nodes or corosync

	// Only the event loop may use the following fields; see runOnLoop and query.
	core    *local.Core
	replies map[string]chan reply // requests that wait for a reply, by ID
	asked   map[string]awaited    // questions to other members, by ID
	lastID  uint64                // number of the latest question
}

// runOnLoop runs f on the loop, which then carries out its effects. It returns true after f has run, or
// false if ctx is canceled or the loop stops first.
func (l *link) runOnLoop(ctx context.Context, f func() []local.Effect) bool {
	done := make(chan struct{})
	select {
	case l.asks <- func() []local.Effect { defer close(done); return f() }:
		<-done
		return true
	case <-ctx.Done():
		return false
	case <-l.stopped:
		return false
	}
}

// query is like runOnLoop for a function without effects.
func (l *link) query(ctx context.Context, f func()) bool {
	return l.runOnLoop(ctx, func() []local.Effect { f(); return nil })
}

func (l *link) send(ctx context.Context, data []byte) {
	select {
	case l.outbox <- data:
	case <-ctx.Done():
	}
}

// conf returns the active configuration. Only the event loop may call it, or Daemon.Run while the loop is not
// running.
func (l *link) conf() *conf.Config { return l.core.Conf() }

// ActiveConfig returns the active configuration to a goroutine other than the loop.
func (l *link) ActiveConfig(ctx context.Context) (c *conf.Config, err error) {
	if !l.query(ctx, func() { c = l.conf() }) {
		return nil, errStopping
	}
	return c, nil
}

// managerCopy returns a copy of the manager, for computations that would delay the loop. It returns nil if
// there is no manager. Otherwise the given callback runs on the event loop at the moment of the copy.
func (l *link) managerCopy(ctx context.Context, also func()) (*rgmanager.Manager, error) {
	var state []byte
	var err error
	if !l.query(ctx, func() {
		if m := l.core.Manager(); m != nil {
			state, err = m.Snapshot()
			also()
		}
	}) {
		return nil, errStopping
	}
	if err != nil || state == nil {
		return nil, err
	}
	return rgmanager.Restore(state)
}
