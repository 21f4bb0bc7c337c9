package rgmanager

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// cluster.Move.Forbids decides where a running VM may go. The manager applies it to the replicated health
// reports when it chooses a target, accepts a relocation or predicts a result. The VM's owner applies it again
// to a fresh report, just before it stops or migrates the VM.

// forbidden returns the class of the problems of node `to` that rule out a move of a VM from node `from`.
func (m *Manager) forbidden(s *service, from, to cluster.NodeID, live bool) func(*cluster.Problem) bool {
	hooks := m.node(to).Health.Hooks && !s.isTree()
	return cluster.Move{Live: live, FromLocal: m.hasProblem(s, from, isUnshared), Hooks: hooks}.Forbids
}

// mayMove reports whether a VM that runs on `from` may be relocated to another node.
func (m *Manager) mayMove(s *service, from, to cluster.NodeID) bool {
	healthy := len(m.node(to).Health.Problems) == 0
	hasData := m.mismatch(s, to) == "" && m.mountObstacle(s, to) == ""
	return !m.awaitsLibvirt(s, to) && hasData && (healthy || !m.hasProblem(s, to, m.forbidden(s, from, to, false)))
}

// mayTry reports whether the manager may move a running service to a node by itself, with a job of the kind
// service.moveKind. It is Manager.mayMove, so that a VM can also restart on its new node, but a live migration
// disregards the problems that are left to libvirt.
func (m *Manager) mayTry(s *service, to cluster.NodeID) bool {
	if m.awaitsFeatures(s, to) || !s.migratory() && m.diskInUse(s, to) != "" {
		return false
	}
	if m.mayMove(s, s.Owner, to) {
		return true
	}
	forbids := m.forbidden(s, s.Owner, to, false)
	certain := func(p *cluster.Problem) bool { return forbids(p) && !p.LeftToLibvirt() }
	return m.libvirtJudges(s, to) && !m.hasProblem(s, to, certain)
}

// libvirtJudges reports whether a VM would migrate live to a node that predicts libvirt's refusal.
func (m *Manager) libvirtJudges(s *service, to cluster.NodeID) bool {
	predicted := m.hasProblem(s, to, (*cluster.Problem).LeftToLibvirt)
	return predicted && s.migratory() && !m.awaitsLibvirt(s, to)
}

// doubtfulTarget returns the best node for a live migration among those whose only problems are left to libvirt.
func (m *Manager) doubtfulTarget(s *service) (cluster.NodeID, bool) {
	certain := func(p *cluster.Problem) bool { return !p.LeftToLibvirt() }
	nodes := filter(m.eligible().Without(s.Owner), func(id cluster.NodeID) bool {
		return m.libvirtJudges(s, id) && !m.hasProblem(s, id, certain)
	})
	return m.bestTarget(s, nodes, nodes)
}

// refusedAtHome reports whether a job has failed to migrate a VM back to its home node, as that node predicted.
// The next attempt then waits for another event, such as a better health report.
func (m *Manager) refusedAtHome(s *service, j *job) bool {
	return j.Kind == migrate && j.Drain != 0 && j.Drain == j.Target && s.Home == j.Target && m.libvirtJudges(s, s.Home)
}

// relocatesRunning reports whether a job stops a running service in order to start it on another node.
func (m *Manager) relocatesRunning(s *service, j *job, from cluster.NodeID) bool {
	return j.Kind == relocate && from != 0 && j.Target != from
}

// destinations returns the nodes for which a job would stop a running VM. One of them must be fit for it.
func (m *Manager) destinations(s *service, j *job) cluster.NodeIDs {
	if !m.relocatesRunning(s, j, s.Owner) {
		return nil
	}
	if anyNode := j.Target == 0 || j.Drain == s.Owner || j.Remedy; !anyNode {
		return cluster.NodeIDs{j.Target}
	}
	others := m.eligible().Without(s.Owner)
	return filter(others, func(id cluster.NodeID) bool { return m.fit(s, id, others).Allowed() })
}

// relocationRefusal returns the result and the reason with which a relocation or restart is refused before the VM is
// stopped. The reason is "" if the relocation may proceed.
func (m *Manager) relocationRefusal(s *service, j *job) (cluster.Result, string) {
	if inUse := m.diskInUse(s, j.Origin); j.Kind == restart && s.Owner != 0 && inUse != "" {
		return cluster.Failure, inUse
	}
	targets := m.destinations(s, j)
	if len(targets) == 0 {
		return 0, ""
	}
	if why := cmp.Or(m.staleRecord(s, targets[0]), m.diskInUse(s, targets[0])); why != "" {
		return cluster.RunsOnOriginal, why
	}
	if slices.ContainsFunc(targets, func(id cluster.NodeID) bool { return m.mayMove(s, s.Owner, id) }) {
		return 0, ""
	}
	// Scripts rely on these results: old data is a temporary failure, and the rest leaves the VM on its owner.
	result, causes := cluster.TryAgain, []string{}
	for _, id := range targets[:min(len(targets), maxOthers)] {
		if !m.hasProblem(s, id, isOldData) {
			result = cluster.RunsOnOriginal
		}
		causes = append(causes, m.whyNotMoved(s, id).String())
	}
	return result, strings.Join(causes, "; ")
}

func isOldData(p *cluster.Problem) bool { return p.Need.Kind.MayBeOld() || isUnshared(p) }

// whyNotMoved explains why mayMove is false for a node.
func (m *Manager) whyNotMoved(s *service, to cluster.NodeID) reason.Reason {
	why := reason.New(placement.NotReady, cmp.Or(m.problems(s, to, m.forbidden(s, s.Owner, to, false)), m.mismatch(s, to), m.mountObstacle(s, to), m.diskInUse(s, to)))
	if m.awaitsLibvirt(s, to) {
		why = reason.New(placement.NoLibvirt)
	}
	return reason.New(whyDetail, m.nodeName(to), why)
}
