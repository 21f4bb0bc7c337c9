package rgmanager

import (
	"fangnetz/internal/core/placement"
	"fangnetz/internal/model/cluster"
)

// This file holds the rules of protocol 11 that move.go replaces. They apply only during a rolling upgrade.

// safeToMove11 is Manager.mayMove in protocol 11.
func (m *Manager) safeToMove11(s *service, id cluster.NodeID) bool {
	target := m.fitness(s, id)
	hookMaySupply := target == placement.Lacking && m.node(id).Health.Hooks
	return hookMaySupply || target < placement.Lacking && target <= m.fitness(s, s.Owner)
}

// lacksData11 is Manager.relocationRefusal in protocol 11. It refuses only if every target has an outdated
// DRBD replica, or a local file in place of a shared disk.
func (m *Manager) lacksData11(s *service, j *job) string {
	targets := m.eligible().Without(s.Owner)
	if j.Target != 0 {
		targets = cluster.NodeIDs{j.Target}
	}
	isReplica := func(p *cluster.Problem) bool { return p.Need.Kind == cluster.NeedReplica }
	old := func(id cluster.NodeID) bool {
		return m.suffers(s, id, isReplica) || m.suffers(s, id, isUnshared) && !m.suffers(s, s.Owner, isUnshared)
	}
	if j.Kind != relocate || s.State != cluster.Started || len(targets) == 0 || !all(targets, old) {
		return ""
	}
	return m.whyUnfit(s, targets[0]).String()
}
