package daemon

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// watchTime is how long changes are collected before a watcher is updated.
const watchTime = 50 * time.Millisecond

// Watch emits the status now, and again whenever it has changed.
func (d *Daemon) Watch(ctx context.Context, emit func(wire.Event) error) error {
	notify := make(chan struct{}, 1)
	if !d.query(ctx, func() { d.watchers[notify], d.stale = true, true }) {
		return errStopping
	}
	defer d.query(context.WithoutCancel(ctx), func() { delete(d.watchers, notify) })
	refused := false // emit has failed, and must not be called again
	defer func() {
		if !refused {
			d.emitFarewell(emit)
		}
	}()
	var last *wire.Event
	for {
		var ev *wire.Event
		if !d.query(ctx, func() { ev = d.event() }) {
			return errStopping
		}
		if ev != last {
			if err := emit(*ev); err != nil {
				refused = true
				return err
			}
			last = ev
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-d.stopped:
			return errStopping
		case <-notify:
		}
		time.Sleep(watchTime)
	}
}

// emitFarewell tells a watcher that the daemon has left on request, if it has. The watcher could otherwise not
// distinguish a planned stop from a crash.
func (d *Daemon) emitFarewell(emit func(wire.Event) error) {
	select {
	case <-d.stopped:
		if d.farewell != nil {
			emit(*d.farewell) // the stream ends in any case
		}
	default:
	}
}

// event returns the current status and running migrations, which all Watch calls share. It rebuilds them on
// the first call after a change, and returns the same pointer as long as the content is equal. It runs on
// the event loop.
func (d *Daemon) event() *wire.Event {
	if d.shown != nil && !d.stale {
		return d.shown
	}
	d.stale = false
	ev := wire.Event{Status: d.status(), Migrations: slices.SortedFunc(maps.Values(d.migrations),
		func(a, b cluster.Migration) int { return strings.Compare(a.Service, b.Service) })}
	if d.shown == nil || !reflect.DeepEqual(ev.Status, d.shown.Status) || !reflect.DeepEqual(ev.Migrations, d.shown.Migrations) {
		ev = ev.Shared()
		d.shown = &ev
	}
	return d.shown
}

// changed invalidates the cached protection report and status.
func (d *Daemon) changed() {
	d.protection.current.Store(false)
	d.statusChanged()
}

// statusChanged invalidates the cached status, drops finished migrations, and wakes the Watch calls.
func (d *Daemon) statusChanged() {
	d.stale = true
	maps.DeleteFunc(d.migrations, func(name string, m cluster.Migration) bool {
		record, ok := d.core.Manager().Ownership(name)
		return !ok || record.Started || record.Owner != m.From
	})
	for notify := range d.watchers {
		wait.Wake(notify)
	}
}
