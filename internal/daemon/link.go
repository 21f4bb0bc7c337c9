package daemon

import (
	"context"
	"log/slog"
	"sync"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/replica"
)

// link is a feature's access to the event loop, and through it to the other members.
type link struct {
	local   cluster.NodeID
	log     *slog.Logger
	asks    chan func() []Effect // run by the loop, between deliveries
	stopped chan struct{}        // closed when the loop has ended
	outbox  chan []byte          // to be multicast, in order
	wg      sync.WaitGroup       // goroutines that may touch VMs, nodes or corosync

	// Only the loop may use these; see runOnLoop and query.
	core    *Core
	replica *replica.Replica      // of core
	replies map[string]chan reply // of requests that wait for one, by ID
	asked   map[string]awaited    // questions to other members, by ID
	lastID  uint64                // of the questions
}

// runOnLoop has the loop run f and carry its effects out. It returns when f has
// run, or false when it will not: ctx or the loop has ended.
func (l *link) runOnLoop(ctx context.Context, f func() []Effect) bool {
	done := make(chan struct{})
	select {
	case l.asks <- func() []Effect { defer close(done); return f() }:
		<-done
		return true
	case <-ctx.Done():
		return false
	case <-l.stopped:
		return false
	}
}

// query is runOnLoop for what only looks.
func (l *link) query(ctx context.Context, f func()) bool {
	return l.runOnLoop(ctx, func() []Effect { f(); return nil })
}

func (l *link) send(ctx context.Context, data []byte) {
	select {
	case l.outbox <- data:
	case <-ctx.Done():
	}
}

// conf is the configuration in force. The loop's alone, and Run's after it.
func (l *link) conf() *conf.Config { return l.core.Conf() }
