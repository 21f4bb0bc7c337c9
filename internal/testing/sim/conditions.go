package sim

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// wasSplit reports whether two quorums may have run without knowing of each other since a service
// was last whole. The empty service stands for the cluster.
func (s *Sim) wasSplit(service string) bool {
	return s.disturbed(twoNodeSplit, service) || s.disturbed(doubleVote, service)
}

// lostState reports likewise whether a node may have continued without acknowledged changes.
func (s *Sim) lostState(service string) bool {
	return s.disturbed(wipe, service) || s.disturbed(forcedQuorum, service)
}

// until returns the condition of an exemption that lasts until its subject is whole again.
func until(d disturbance) func(*Sim, subject) bool {
	return func(s *Sim, c subject) bool {
		return s.disturbed(d, c.service) || c.peer != "" && s.disturbed(d, c.peer)
	}
}

// inQuorumAfter is like until, but applies only once a quorum has formed after the disturbance. A
// quorum that keeps running does not depend on what its nodes have stored.
func inQuorumAfter(d disturbance) func(*Sim, subject) bool {
	return func(s *Sim, c subject) bool {
		p, open := s.disturbances[scope{d, c.service}]
		return open && s.formedAt >= p.first
	}
}

func isMember(m *rgmanager.Manager, id cluster.NodeID) bool { return m.Member(id).Incarnation != 0 }

// mayRunOnAbsent reports whether a service may run on a node that is not a member.
func mayRunOnAbsent(m *rgmanager.Manager, service string) bool {
	return slices.ContainsFunc(m.MayRunOn(service), func(id cluster.NodeID) bool { return !isMember(m, id) })
}

// showsDuplicate reports whether the status shows a second copy of a selected service.
func showsDuplicate(st *cluster.Status, selected func(name string) bool) bool {
	return slices.ContainsFunc(st.Services, func(svc cluster.Service) bool { return selected(svc.Name) && len(svc.DuplicateOn) > 0 })
}

// unfenced returns the nodes that are still to be fenced.
func unfenced(st *cluster.Status) (ids cluster.NodeIDs) {
	for _, f := range st.Fencing {
		ids = ids.With(f.Node)
	}
	return ids
}

// startBegan reports whether a host has a start of the service under way that began before then.
func (h *host) startBegan(service string, before int64) bool {
	return slices.ContainsFunc(h.proc.tasks, func(o *op) bool {
		a, ok := o.task.Action.(rgmanager.Start)
		return ok && a.Service == service && o.began < before
	})
}

// stalledMigration reports whether a stalled cmand, which cannot cancel anything, has a migration
// of the service under way that began before then.
func (s *Sim) stalledMigration(service string, before int64) bool {
	migrates := func(o *op) bool {
		a, ok := o.task.Action.(rgmanager.Migrate)
		return ok && a.Service == service && o.began < before
	}
	return slices.ContainsFunc(s.hosts, func(h *host) bool {
		return h.proc != nil && h.proc.stalledUntil > s.now && slices.ContainsFunc(h.proc.tasks, migrates)
	})
}
