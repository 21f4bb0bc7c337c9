package rgmanager

import "fangnetz/internal/cluster"

func isOldReplica(p *cluster.Problem) bool { return p.Need.Kind == cluster.NeedReplica }

// lacksReplica says why a relocation would stop a VM that no target could start, because their
// DRBD replicas may be old. It is empty if there is a target without that problem.
func (m *Manager) lacksReplica(s *service, j *job) string {
	targets := m.eligible().Without(s.Owner)
	if j.Target != 0 {
		targets = cluster.NodeIDs{j.Target}
	}
	old := func(id cluster.NodeID) bool { return m.suffers(s, id, isOldReplica) }
	if j.Kind != relocate || s.State != cluster.Started || len(targets) == 0 || !all(targets, old) {
		return ""
	}
	return m.whyUnfit(s, targets[0]).String()
}
