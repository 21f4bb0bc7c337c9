package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
)

// transfer runs a migration that has passed its checks, and returns where the VM is afterwards.
func (h *Host) transfer(ctx, after context.Context, j *job, t *tunnel, there *conn, g *guard, m cluster.VM,
	flags libvirt.DomainMigrateFlags, params *libvirt.DomainMigrateParameters) (Outcome, error) {
	if err := h.pauseOnErrorsThere(ctx, j.conn, m, g, params); err != nil {
		return StillHere, err
	}
	s, err := h.beginSwitchover(ctx, j.conn, m.Name)
	if err != nil {
		return StillHere, err
	}
	j.switchover = s
	source, target, err := h.relayCalls(t, j, func(ctx context.Context) error { return admitSwitchover(ctx, g, there, m.Name) })
	if err != nil {
		h.settle(s)
		return StillHere, err
	}
	t.reapTarget(there, m.Name, s)
	h.limitSilence(t, j.conn, m.Name)
	watched, stop := g.watch(ctx)
	var ended bool
	if fault := recovered(func() { ended, err = j.run(watched, after, source.conn, target, flags, params) }); fault != nil {
		err = fault
	}
	stop()
	source.close()
	h.settle(s)
	if lostReply := ended && s.handover() == cluster.HandoverSent; lostReply && err != nil {
		err = fmt.Errorf("the target has not confirmed the switchover: %v", err)
	}
	if err = cmp.Or(g.refusal(), t.explain(err)); !ended && s.handover().SourceMayResume() {
		return StillHere, err
	}
	arrived, outcome := h.locateAfterMigration(after, j.conn, there, m, s)
	if t.arrived = arrived; !arrived {
		return outcome, cmp.Or(err, errors.New("libvirt reported success, but the VM's state on the two nodes does not confirm it"))
	}
	j.report(ctx, there)
	if err := g.brokenSince(ctx); err != nil {
		h.note(m.Name, "the VM has migrated with all its writes, but a check failed just after the switchover: "+err.Error())
	}
	return 0, nil
}

// relayCalls returns the connections through which a job's migration reaches both libvirtds.
func (h *Host) relayCalls(t *tunnel, j *job, admit func(context.Context) error) (source *sourceRelay, target *conn, err error) {
	until, hangUp := context.WithCancel(t.ctx)
	j.hangUp = hangUp
	socket := t.virt + ".job"
	finishCall := func(m message) error {
		err := j.switchover.finishCall(m, admit)
		if t.withholds(m, j.switchover) {
			hangUp()
			return net.ErrClosed
		}
		return err
	}
	if err := t.forward(socket, t.libvirtd, rpcFilter{finishCall, j.switchover.finishReply, until}); err != nil {
		return nil, nil, fmt.Errorf("cannot listen for the migration: %w", err)
	}
	source, err = h.relaySource(j.conn, j.name, j.switchover.confirmCall)
	return source, newConn("qemu+unix:///system?socket="+socket, h.limits), err
}

// admitSwitchover returns an error if the finish call must not leave. The target must have just answered: a call that is
// sent into a dead link or to a hung libvirtd costs the guest a restart.
func admitSwitchover(ctx context.Context, g *guard, there *conn, name string) error {
	if err := g.admit(ctx); err != nil {
		return err
	}
	err := act(ctx, there, there.limits.ask, name, func(*libvirt.Domain) error { return nil })
	if err != nil && !isNoDomain(err) { // the reply to the finish call explains a missing domain
		return fmt.Errorf("the target does not answer at the switchover: %w", err)
	}
	return nil
}

// closeTunnel closes the tunnel of a job. While a finish call is unanswered, the tunnel stays open in the background.
// Only that call can still save the guest, and it arrives if the link returns soon.
func (h *Host) closeTunnel(after context.Context, t *tunnel, j *job) {
	if j.switchover == nil || j.switchover.handover() != cluster.HandoverSent {
		t.close(after, h.limits.clean)
		return
	}
	go func() {
		select {
		case <-j.returned:
		case <-time.After(h.limits.resolve):
		}
		t.close(context.WithoutCancel(after), h.limits.clean)
	}()
}

// locateAfterMigration queries both nodes for the VM until the result is final or limits.resolve expires.
func (h *Host) locateAfterMigration(ctx context.Context, here, there *conn, m cluster.VM, s *switchover) (arrived bool, outcome Outcome) {
	ctx, cancel := context.WithTimeout(ctx, h.limits.resolve)
	defer cancel()
	see := func(c *conn) (o observation) {
		o.VM, o.found, o.err = c.lookup(ctx, m.Name)
		if o.found && !domxml.SameUUID(o.UUID, m.UUID) {
			return observation{}
		}
		return o
	}
	for {
		s.await(ctx, h.limits.monitor)
		source := see(here)
		source.VM = h.markLeftover(source.VM)
		arrived, outcome, final := resolveMigration(source, see(there), s.handover())
		if final || wait.Sleep(ctx, 2*h.limits.again) != nil {
			return arrived, outcome
		}
	}
}
