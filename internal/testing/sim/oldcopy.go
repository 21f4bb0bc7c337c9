package sim

import (
	"context"
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
)

// Locate notes the VMs that the cluster has only ever seen on a local file. They have no shared disk to lose.
func (b blockable) Locate(ctx context.Context, svc conf.Service, image string) (vmrecord.ImageStorage, error) {
	found, err := b.Hypervisor.Locate(ctx, svc, image)
	if p := b.s.host(b.ID).proc; p != nil && found.Kind == vmrecord.LocalStorage {
		newest, _ := p.records.Newest(svc.FullName()) // an unreadable record has no places
		b.s.seenLocal[svc.FullName()] = b.s.seenLocal[svc.FullName()] || !newest.Storage.Guarded(image)
	}
	return found, err
}

// checkNewestCopy checks I19 after a start: a VM that has run on a share does not boot from an old local copy.
// `ranBefore` is true if the start used the record of an earlier run.
func (s *Sim) checkNewestCopy(h *simhost.Host, name string, ranBefore bool) {
	if h.Runs[name] != nil && h.OldCopy(name) != nil && ranBefore && !s.seenLocal[name] {
		s.fail("I19", "%s starts on an old copy of its disk on node %d", name, h.ID)
	}
}

// checkArrival checks I16 and I19 after a migration. A guest needs its uplink unless it would otherwise restart.
func (s *Sim) checkArrival(from, to *host, name string) {
	wouldRestart := from.shutdown
	if from.proc != nil && from.proc.core.Manager() != nil {
		m := from.proc.core.Manager()
		wouldRestart = wouldRestart || m.Leaves(from.ID) || m.Nodes[from.ID].PendingEviction != nil
	}
	switch {
	case to.OldCopy(name) != nil:
		s.fail("I19", "%s is migrated to an old copy of its disk on node %d", name, to.ID)
	case to.Broken(name, "uplink") && !wouldRestart:
		s.fail("I16", "%s is migrated to node %d, which has lost its uplink", name, to.ID)
	}
}

// admitsStop runs the guard of a stop when its task begins, as the daemon does. A simulated task otherwise takes
// effect only at its end, after the guest has shut down.
func (p *process) admitsStop(a rgmanager.Stop) bool {
	if !a.Guarded { // it is no part of a relocation
		return true
	}
	move := daemon.Move{Service: a.Service, From: a.On, To: a.For}
	if len(a.For) > 0 && daemon.GuardMove(context.Background(), p, p.core.Conf(), move) != nil {
		return false
	}
	p.h.s.checkRelocation(p.h, a.Service)
	return true
}

// remainder returns the part of a task that is left when it takes effect.
func (o *op) remainder() *local.Task {
	a, stops := o.task.Action.(rgmanager.Stop)
	if !stops || !o.admitted {
		return o.task
	}
	rest := *o.task
	a.For = nil
	rest.Action = a
	return &rest
}

// relocationTargets returns the nodes to which the current job may relocate a running VM. It returns nil for
// any other job.
func (p *process) relocationTargets(name string) (targets cluster.NodeIDs) {
	m := p.core.Manager()
	svc := m.Services[name]
	if !isVM(name) || svc == nil || svc.Job == nil {
		return nil
	}
	j := svc.Job
	switch {
	case j.Kind != "relocate" || j.From != p.h.ID || j.Target == j.From || j.Phase != "stopping":
		return nil
	case j.Request != nil && j.Target != 0:
		return cluster.NodeIDs{j.Target}
	}
	for _, h := range p.h.s.hosts {
		if _, allowed := m.BestTarget(name, p.h.s.set.nodes.Without(h.ID)); allowed && h != p.h {
			targets = targets.With(h.ID)
		}
	}
	return targets
}

// checkRelocation checks I16 when a running VM is stopped for a relocation: some other node is fit for it.
func (s *Sim) checkRelocation(from *host, name string) {
	if from.Runs[name] == nil {
		return
	}
	targets := from.proc.relocationTargets(name)
	fit := func(h *host) bool {
		return targets.Has(h.ID) && !h.Broken(name, "disk", "mount", "io", "storage", "uplink")
	}
	if len(targets) > 0 && !slices.ContainsFunc(s.hosts, fit) {
		s.fail("I16", "node %d stops %s for a relocation, but none of the nodes %v is fit for it", from.ID, name, targets)
	}
}
