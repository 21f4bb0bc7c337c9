package rgmanager

import "fangnetz/internal/model/cluster"

func isOldReplica(p *cluster.Problem) bool { return p.Need.Kind == cluster.NeedReplica }

// lacksData returns an error message if a relocation would stop a VM although no possible target has the VM's
// current data. A target lacks the data if its DRBD replica may be outdated, or if it has a local file in
// place of a shared disk. lacksData returns "" if any target has the data.
func (m *Manager) lacksData(s *service, j *job) string {
	targets := m.eligible().Without(s.Owner)
	if j.Target != 0 {
		targets = cluster.NodeIDs{j.Target}
	}
	old := func(id cluster.NodeID) bool {
		return m.suffers(s, id, isOldReplica) || m.suffers(s, id, isUnshared) && !m.suffers(s, s.Owner, isUnshared)
	}
	if j.Kind != relocate || s.State != cluster.Started || len(targets) == 0 || !all(targets, old) {
		return ""
	}
	return m.whyUnfit(s, targets[0]).String()
}
