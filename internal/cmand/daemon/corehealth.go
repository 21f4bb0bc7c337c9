package daemon

import (
	"context"
	"fmt"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Health is the executor's view of the health monitor. Both methods return only after
// Core.SetHealth has received what they have found.
type Health interface {
	// Gate probes the storage of a VM, and returns the problem if a probe hangs.
	Gate(ctx context.Context, service string) *cluster.Problem
	// AwaitFirst waits briefly for the first results.
	AwaitFirst(ctx context.Context)
}

// SetHealth takes a report from the health monitor.
func (c *Core) SetHealth(now time.Time, h cluster.NodeHealth) []Effect {
	c.begin(now)
	c.health = h
	c.syncHealth()
	return c.end()
}

// syncHealth sends the report if the replicated state has a different one.
func (c *Core) syncHealth() {
	m := c.replica.Manager()
	if m == nil || m.Member(c.local).Incarnation == 0 {
		return
	}
	inFlight := c.healthSent.Equal(c.health) && c.now.Sub(c.healthSentAt) < healthResend
	if outdated := !m.Health(c.local).Equal(c.health) || !c.healthSent.Equal(c.health); outdated && !inFlight {
		c.healthSent, c.healthSentAt = c.health, c.now
		c.multicast(rgmanager.HealthChanged{Node: c.local, Health: c.health})
	}
}

// healthResend is the time after which a report counts as discarded by a view change.
const healthResend = time.Second

// reportFault tells all nodes of a change in the fault of a VM that runs here.
func (c *Core) reportFault(service string, op rgmanager.Op, h cluster.Health) {
	if c.replica.Manager().Fault(service) != h.Fault {
		c.multicast(rgmanager.Impaired{Node: c.local, Service: service, Op: op, Fault: h.Fault, Detail: c.Conf().Secrets.Redact(h.Detail)})
	}
}

// gate returns an error if an operation on a VM would block libvirtd, because its storage hangs.
// A blocked libvirtd can no longer check, start or migrate the other VMs of the node.
func (x *Executor) gate(ctx context.Context, service string) error {
	if x.Health == nil {
		return nil
	}
	if p := x.Health.Gate(ctx, service); p != nil {
		return notStarted{fmt.Errorf("%s; libvirtd would block on it", p.Text)}
	}
	return nil
}

// guardStop returns an error if a guarded stop must not begin. A VM that has ended needs no storage.
func (x *Executor) guardStop(ctx context.Context, a rgmanager.Stop, name string) error {
	hangs := x.gate(ctx, a.Service)
	if hangs == nil && !a.Hard {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	switch vm, _, err := x.Hypervisor.VM(ctx, name); {
	case err != nil && hangs == nil:
		return notStarted{err}
	case err == nil && !vm.Running:
		return nil
	}
	return hangs
}

// resume lets a VM continue that an I/O error has paused.
func (x *Executor) resume(ctx context.Context, a rgmanager.Resume, t *Task) {
	svc := t.Conf.Service(a.Service)
	if svc == nil || x.gate(ctx, a.Service) != nil {
		return
	}
	if err := x.Hypervisor.Resume(ctx, svc.Name); err != nil {
		x.Warn("cannot resume the VM", "service", a.Service, "err", err)
	}
}
