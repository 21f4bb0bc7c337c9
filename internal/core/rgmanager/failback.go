package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// With failback_delay, a node that has failed is on probation until it has worked for that long.
// It accepts services, but none moves back to it.

var whyReturnsAfterDelay = reason.Define("returns-after-delay", "will move back when failback_delay has passed")

// noteNodeFailed records that a node was lost, or that its storage or uplink has failed.
func (m *Manager) noteNodeFailed(id cluster.NodeID) {
	m.node(id).Failed = m.conf.FailbackDelay > 0
}

// beginProbation starts the delay of a node that has failed and works again.
func (m *Manager) beginProbation(id cluster.NodeID) {
	if n := m.node(id); n.Failed && n.State == ready {
		m.stopTimer(failbackTimer, id)
		m.startTimer(m.conf.FailbackDelay, failbackTimer, id)
	}
}

// onProbation is false during an undrain, because an administrator asks for the services then.
func (m *Manager) onProbation(id cluster.NodeID) bool {
	n := m.node(id)
	return n.Failed && m.conf.FailbackDelay > 0 && n.Drain == nil
}

func (m *Manager) endProbation(id cluster.NodeID) {
	m.node(id).Failed = false
	m.failback(id)
}
