package hypervisor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Watch calls f for every change of a machine's state on this host, with the
// state that the machine has after it, until ctx ends; it returns ctx's cause.
// The calls come one at a time, from one goroutine.
//
// An event with Refresh set and no machine says that changes may have been
// missed: f's owner should List again. It comes after each connect to a
// libvirtd, the first one too. While one is down Watch tries to connect every
// second.
func (h *Host) Watch(ctx context.Context, f func(cluster.VMEvent)) error {
	events := make(chan cluster.VMEvent)
	emit := func(ev cluster.VMEvent) {
		select {
		case events <- ev:
		case <-ctx.Done():
		}
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		if err := h.files.watch(ctx, emit); err != nil {
			h.note("", "cannot watch libvirt's files, so changes to VMs are detected only at status checks: "+err.Error())
		}
	})
	watched := map[*conn]bool{}
	for ctx.Err() == nil {
		for _, c := range h.all() {
			if !watched[c] {
				watched[c] = true
				wg.Go(func() { h.watch(ctx, c, emit) })
			}
		}
		select {
		case ev := <-events:
			f(ev)
		case <-time.After(wait.Aligned(time.Second)): // a new configuration may have brought another libvirtd
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// watch delivers one libvirtd's events until ctx ends.
func (h *Host) watch(ctx context.Context, c *conn, emit func(cluster.VMEvent)) {
	slots := make(chan struct{}, 2) // connections that hang while they are opened
	for ctx.Err() == nil {
		h.watchOnce(ctx, c, slots, emit) // whatever ended it, the answer is to connect again
		wait.Sleep(ctx, time.Second)
	}
}

// change is one lifecycle event as libvirt's event loop hands it over. The
// loop must not wait, so the machine is read later, elsewhere.
type change struct {
	name, uuid string
	stopped    string // reason, when the domain stopped
}

// watchOnce delivers events until its connection is lost or ctx ends. The
// connection is its own: a hanging call on another one does not hold up
// events. It takes one of slots for its calls, which may outlast it.
func (h *Host) watchOnce(ctx context.Context, from *conn, slots chan struct{}, emit func(cluster.VMEvent)) error {
	changes := make(chan change, 256)
	var missed atomic.Bool
	watcher := &conn{uri: from.uri, limits: from.limits, calls: slots}
	defer watcher.Close()
	_, err := do(ctx, watcher, from.limits.ask, func(_ context.Context, c *link) (_ struct{}, err error) {
		c.events, err = c.DomainEventLifecycleRegister(nil, func(_ *libvirt.Connect, d *libvirt.Domain, e *libvirt.DomainEventLifecycle) {
			name, err := d.GetName()
			uuid, uerr := d.GetUUIDString()
			if err != nil || uerr != nil {
				missed.Store(true)
				return
			}
			ch := change{name: name, uuid: uuid}
			if e.Event == libvirt.DOMAIN_EVENT_STOPPED {
				ch.stopped = stoppedReason(e.Detail)
			}
			select {
			case changes <- ch:
			default:
				missed.Store(true)
			}
		})
		return struct{}{}, err
	})
	if err != nil {
		return err
	}
	emit(cluster.VMEvent{Refresh: true})
	reading := map[string]chan struct{}{} // by VM name; closed when its latest event has been delivered
	var readers sync.WaitGroup
	defer readers.Wait()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(wait.Aligned(time.Second)):
			if !watcher.alive() {
				return fmt.Errorf("lost the connection to libvirtd at %s", from.uri)
			}
			if missed.Swap(false) {
				emit(cluster.VMEvent{Refresh: true})
			}
		case ch := <-changes:
			if !slices.Contains(h.at(ch.name), from) {
				continue // not managed there
			}
			previous, done := reading[ch.name], make(chan struct{})
			reading[ch.name] = done
			readers.Go(func() { // a domain that hangs must not hold up the events of others
				defer close(done)
				if previous != nil {
					<-previous
				}
				if m, err := h.afterChange(ctx, ch); err == nil {
					emit(cluster.VMEvent{VM: m})
				} else {
					missed.Store(true)
				}
			})
		}
	}
}

// afterChange reads the VM of an event.
func (h *Host) afterChange(ctx context.Context, ch change) (cluster.VM, error) {
	m, found, err := h.VM(ctx, ch.name)
	if err != nil || found {
		return m, err
	}
	if ch.stopped != "" { // a transient domain leaves nothing but the event
		h.recordStop(ch.name, ch.stopped)
	}
	return cluster.VM{Name: ch.name, UUID: ch.uuid, State: stateWord(libvirt.DOMAIN_SHUTOFF), Reason: ch.stopped}, nil
}

// alive reports whether the connection that the last call used is still open.
// It does not ask libvirtd.
func (c *conn) alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.idle) > 0 && c.idle[0].lives()
}
