package hypervisor

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// gate allows one call at a time per key. A call that hangs cannot be interrupted, so without the gate
// every retry would occupy another thread, both in this process and in libvirtd.
type gate struct{ calls sync.Map }

type admitted struct {
	since    time.Time
	returned chan struct{}
}

// enter waits until the previous call with this key has finished. A call signals that it has finished by
// calling the returned function. enter fails as soon as the previous call has run for longer than `overdue`,
// so that one hung VM does not delay the work on other VMs.
func (g *gate) enter(ctx context.Context, key string, overdue time.Duration) (leave func(), err error) {
	for {
		own := admitted{time.Now(), make(chan struct{})}
		other, busy := g.calls.LoadOrStore(key, own)
		if !busy {
			return func() { g.calls.Delete(key); close(own.returned) }, nil
		}
		previous := other.(admitted)
		select {
		case <-previous.returned:
		case <-time.After(time.Until(previous.since.Add(overdue))):
			return nil, errOverdue(overdue)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// errOverdue is the timeout error for a call that is blocked behind a hung one.
type errOverdue time.Duration

func (e errOverdue) Error() string {
	return fmt.Sprintf("an earlier request has not returned for over %v", time.Duration(e))
}

func (errOverdue) Unwrap() error { return context.DeadlineExceeded }
