package daemon

import (
	"context"
	"fmt"
	"sync"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// loop is the event loop. While it runs, no other goroutine may access d.core, this node's state machine.
func (d *Daemon) loop(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		due := d.core.Next()
		timer.Reset(time.Until(due))
		var effects []local.Effect
		var began time.Time
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case f := <-d.asks:
			began = time.Now()
			effects = f()
		case host := <-d.leave:
			began = time.Now()
			effects = d.core.Leave(began, host)
		case <-timer.C:
			began = time.Now()
			effects = d.core.Tick(began)
			began = earlier(began, due)
		case delivery, ok := <-d.o.Channel.Deliveries():
			began = time.Now()
			if !ok {
				return fmt.Errorf("%w: %w", local.ErrRingLost, d.o.Channel.Err())
			}
			if delivery.View != nil {
				d.entered.note(*delivery.View, began)
				d.lastView = began
			}
			effects = d.core.Deliver(began, delivery)
			d.decisions, d.deciding = d.decisions+1, d.deciding+time.Since(began)
			if delivery.View != nil {
				d.viewed(ctx, *delivery.View)
			}
		}
		for _, e := range effects {
			if err := d.carryOut(ctx, e); err != nil {
				return err
			}
		}
		d.hardStops.follow()
		now := time.Now()
		late := now.Sub(began)
		d.late.add(now, late)
		if late >= lagWarn {
			d.log.Warn("the event loop stalled", "for", late.Round(time.Millisecond))
		}
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// sender passes messages to corosync in order. It runs off the loop, because Send can block.
func (d *Daemon) sender(ctx context.Context) {
	var queue [][]byte
	for {
		if len(queue) == 0 {
			select {
			case <-ctx.Done():
				return
			case data := <-d.outbox:
				queue = append(queue, data)
			}
			continue
		}
		sent := make(chan error, 1)
		next := queue[0]
		queue = queue[1:]
		go func() { sent <- d.o.Channel.Send(ctx, next) }()
		for waiting := true; waiting; {
			select {
			case data := <-d.outbox:
				queue = append(queue, data)
			case err := <-sent:
				waiting = false
				if err != nil && ctx.Err() == nil {
					d.log.Error("cannot send to the cluster", "err", err)
				}
			}
		}
	}
}

// watch passes libvirt's notifications about VMs to the core.
func (d *Daemon) watch(ctx context.Context) {
	err := d.o.Hypervisor.Watch(ctx, func(ev cluster.VMEvent) {
		d.damage.changed.Store(ev.VM.Name, true)
		if !ev.FilesOnly {
			d.remeasure()
		}
		d.runOnLoop(ctx, func() []local.Effect {
			d.followGuests(ctx, ev)
			return d.core.Changed(time.Now(), ev)
		})
	})
	if err != nil && ctx.Err() == nil {
		d.log.Error("cannot watch the hypervisor; relying on status checks", "err", err)
	}
}

// series runs functions in the background, one at a time and in order. Only the event loop may use it.
type series struct {
	last chan struct{} // closed when the latest function has returned; nil before the first
}

// run starts f in a goroutine once all earlier functions have returned.
func (s *series) run(wg *sync.WaitGroup, f func()) {
	before, ended := s.last, make(chan struct{})
	s.last = ended
	wg.Go(func() {
		defer close(ended)
		if before != nil {
			<-before
		}
		f()
	})
}

func now() rgmanager.Time { return time.Now().UnixMilli() }

// Turns reports whether the loop answers within limit.
func (d *Daemon) Turns(limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	// A loop that has already exited does not count as hung.
	return d.query(ctx, func() {}) || ctx.Err() == nil
}

// Stopped returns a channel that is closed when the event loop has exited and Run is about to return.
func (d *Daemon) Stopped() <-chan struct{} { return d.stopped }
