package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// With failback_delay, a node that has failed is on probation until it has worked for the duration of that
// delay. During probation it accepts services, but no service fails back to it.

var whyReturnsAfterDelay = reason.Define("returns-after-delay", "will move back when failback_delay has passed")

// noteNodeFailed records that a node was lost, or that its storage or uplink has failed.
func (m *Manager) noteNodeFailed(id cluster.NodeID) {
	m.node(id).Failed = m.conf.FailbackDelay > 0
}

// beginProbation starts the failback_delay timer for a failed node that is working again.
func (m *Manager) beginProbation(id cluster.NodeID) {
	if n := m.node(id); n.Failed && n.State == ready {
		m.stopTimer(failbackTimer, id)
		m.startTimer(m.conf.FailbackDelay, failbackTimer, id)
	}
}

// onProbation reports whether failback_delay still prevents failback to a node. It returns false during an
// undrain, because an administrator has then asked for the services to return.
func (m *Manager) onProbation(id cluster.NodeID) bool {
	n := m.node(id)
	return n.Failed && m.conf.FailbackDelay > 0 && n.Drain == nil
}

func (m *Manager) endProbation(id cluster.NodeID) {
	m.node(id).Failed = false
	m.failback(id)
}
