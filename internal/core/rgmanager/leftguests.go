package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// A node without cmand writes no heartbeat, so a forming quorum that cannot reach it cannot tell whether it is healthy.
// The members therefore remember which nodes have left guests running, and startup fencing spares those.

// noteLeftGuests has the members store which leaving nodes keep services running. It does not wait for the exit of
// their cmand, because the other members may exit at the same time.
func (m *Manager) noteLeftGuests() {
	if !m.Quorate {
		return
	}
	// A failed service is a fault of its node, and no reason to keep the others waiting.
	healthy := func(name string) bool { return m.Services[name] == nil || m.Services[name].State != cluster.Failed }
	for id, n := range m.allNodes {
		aboutToExit := m.OnlyVotes(id) && !n.HostShutdown
		if aboutToExit && !n.LeftGuests && slices.ContainsFunc(m.leftBehind(id), healthy) {
			n.LeftGuests = true
			m.intentChanged()
		}
	}
}

// leftGuests reports whether a node was last known to keep guests running without its cmand.
func (m *Manager) leftGuests(id cluster.NodeID) bool {
	n := m.node(id)
	if accounted := n.down() || n.isMember(); accounted { // fence_ack_manual or a late stop can have ended them
		return n.LeftGuests && m.LeavesBehind(id)
	}
	return n.LeftGuests
}

// mayStillRunGuests reports whether the silence of a victim is no reason to fence it. An armed watchdog has ended
// its guests.
func (m *Manager) mayStillRunGuests(id cluster.NodeID) bool {
	return m.node(id).LeftGuests && m.selfFence(id) == 0
}
