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

// Watch calls f for every state change of a VM on this host, passing the new state. It runs until ctx ends
// and then returns the context's cause. All calls come from one goroutine.
//
// An event with Refresh set and no VM means that changes may have been missed, so the caller should call
// List again. Such an event follows every connection to a libvirtd, including the first. While a libvirtd
// is down, Watch tries to connect every second.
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
	wg.Go(func() { h.watchImages(ctx, emit) })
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
		case <-time.After(wait.Aligned(time.Second)): // a new configuration may have added a libvirtd
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// watch delivers one libvirtd's events until ctx ends.
func (h *Host) watch(ctx context.Context, c *conn, emit func(cluster.VMEvent)) {
	slots := make(chan struct{}, 2) // this semaphore limits the connection attempts that can hang at once
	for ctx.Err() == nil {
		h.watchOnce(ctx, c, slots, emit) // reconnect after any error
		wait.Sleep(ctx, time.Second)
	}
}

// change is one lifecycle event from libvirt's event loop. That loop must not block, so the VM's state is
// read later in another goroutine.
type change struct {
	name, uuid string
	stopped    string // the reason if the domain stopped; otherwise empty
	incoming   bool   // a migration to this host has begun
	resumed    bool
}

// watchOnce delivers events until its connection is lost or ctx ends. It uses a dedicated connection, so that
// a hung call on another connection does not delay events. watchOnce's libvirt call occupies one slot of the
// given semaphore, and may continue after watchOnce has returned.
func (h *Host) watchOnce(ctx context.Context, from *conn, slots chan struct{}, emit func(cluster.VMEvent)) error {
	changes := make(chan change, 256)
	var missed atomic.Bool
	watcher := &conn{uri: from.uri, limits: from.limits, calls: slots}
	defer watcher.Close()
	_, err := do(ctx, watcher, from.limits.ask, func(_ context.Context, c *link) (none struct{}, _ error) {
		id, err := c.DomainEventLifecycleRegister(nil, func(_ *libvirt.Connect, d *libvirt.Domain, e *libvirt.DomainEventLifecycle) {
			name, err := d.GetName()
			uuid, uerr := d.GetUUIDString()
			if err != nil || uerr != nil {
				missed.Store(true)
				return
			}
			ch := change{name: name, uuid: uuid}
			h.noteEvent(&ch, e)
			select {
			case changes <- ch:
			default:
				missed.Store(true)
			}
		})
		if err != nil {
			return none, err
		}
		c.events = append(c.events, id)
		h.watchDiskErrors(c)
		return none, nil
	})
	if err != nil {
		return err
	}
	defer h.shutdowns.forget()
	emit(cluster.VMEvent{Refresh: true})
	reading := map[string]chan struct{}{} // by VM name; closed when its latest event has been delivered
	incoming := map[string]bool{}         // the VMs that have not run since a migration to this host began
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
				continue // the VM is configured for another libvirtd
			}
			if ch.resumed && incoming[ch.name] && h.manages(ch.name) {
				go h.thaw(ctx, from, ch.name, thawTime)
			}
			if ch.incoming {
				incoming[ch.name] = true
			} else if ch.resumed || ch.stopped != "" {
				delete(incoming, ch.name)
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

// noteEvent completes a change from its event. It saves the reason for a stop, because libvirt forgets a stopped
// transient domain.
func (h *Host) noteEvent(ch *change, e *libvirt.DomainEventLifecycle) {
	h.shutdowns.noteEvent(ch.name, e)
	switch e.Event {
	case libvirt.DOMAIN_EVENT_STOPPED:
		ch.stopped = stoppedReason(e.Detail)
		h.disks.forget(ch.name)
		h.recordStop(ch.name, ch.stopped)
	case libvirt.DOMAIN_EVENT_STARTED:
		h.recordStop(ch.name, "")
		ch.incoming = e.Detail == int(libvirt.DOMAIN_EVENT_STARTED_MIGRATED)
	case libvirt.DOMAIN_EVENT_RESUMED:
		ch.resumed = true
	}
}

// watchDiskErrors records the I/O errors of all guests. Drivers other than QEMU's have no such event.
func (h *Host) watchDiskErrors(c *link) {
	id, err := c.DomainEventIOErrorReasonRegister(nil, func(_ *libvirt.Connect, d *libvirt.Domain, e *libvirt.DomainEventIOErrorReason) {
		if name, err := d.GetName(); err == nil {
			h.disks.noteError(name, e, time.Now())
		}
	})
	if err == nil {
		c.events = append(c.events, id)
	}
}

// afterChange returns the current state of the VM that an event refers to.
func (h *Host) afterChange(ctx context.Context, ch change) (cluster.VM, error) {
	m, found, err := h.VM(ctx, ch.name)
	if err != nil || found {
		h.noteResident(m)
		return m, err
	}
	return cluster.VM{Name: ch.name, UUID: ch.uuid, State: stateName(libvirt.DOMAIN_SHUTOFF), Reason: ch.stopped}, nil
}

// alive reports whether the connection that the last call used is still open.
// It does not ask libvirtd.
func (c *conn) alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.idle) > 0 && c.idle[0].lives()
}
