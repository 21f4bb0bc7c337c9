package rgmanager

import (
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A guest with host-passthrough can crash after a live migration to another CPU model, and libvirt does not check
// that. A VM that must leave its node therefore prefers one with the same CPU, and an optional move keeps the CPU.

var whyOtherCPU = reason.Define("other-cpu", "different CPU")

// changesCPU reports whether a live migration to a node would give a guest with host-passthrough another CPU
// model. An unknown model counts as the same.
func (m *Manager) changesCPU(s *service, to cluster.NodeID) bool {
	source, target := m.Nodes[s.Owner], m.Nodes[to]
	live := s.migratory() && (s.Job == nil || s.Job.Kind == migrate)
	if !live || source == nil || target == nil || !cluster.DifferentCPUs(source.Health.CPU, target.Health.CPU) {
		return false
	}
	_, exposed := slices.BinarySearch(source.Health.Passthrough, s.name)
	return exposed
}

// keepingCPU returns the candidates that have the guest's CPU, and are at least as healthy as the node `rival`.
func (m *Manager) keepingCPU(s *service, candidates cluster.NodeIDs, rival cluster.NodeID) cluster.NodeIDs {
	return filter(candidates, func(id cluster.NodeID) bool { return !m.changesCPU(s, id) && m.fitness(s, id) <= m.fitness(s, rival) })
}

// staysOnCPU reports whether a VM forgoes a failback in order to keep its CPU, and logs that. A VM may return to the
// node that it had to leave, and may leave a node that has a fault.
func (m *Manager) staysOnCPU(s *service, to cluster.NodeID) bool {
	stays := m.changesCPU(s, to) && s.Home != to && !m.hasProblem(s, s.Owner, harmsRunningVM)
	if stays {
		m.note(s.Owner, "notice", "%s does not fail back to %s, because it uses host-passthrough and that node has a different CPU", s.name, m.nodeName(to))
	}
	return stays
}

// warnOfCPU logs the risk of a migration that changes the guest's CPU.
func (m *Manager) warnOfCPU(s *service, to cluster.NodeID) {
	if m.changesCPU(s, to) {
		m.note(s.Owner, "warning", "%s on %s: %s", s.name, m.nodeName(to), cluster.CPUWarning(m.Health(s.Owner).CPU, m.Health(to).CPU))
	}
}
