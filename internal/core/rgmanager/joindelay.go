package rgmanager

import (
	"time"

	"fangnetz/internal/model/cluster"
)

// post_join_delay gives a booting node time to join. It is not spent on a node that the members saw fail, and it is
// not spent twice by a node that has already waited for the witness.

// linkSkew allows for the ports of a restarted switch, which do not all return at the same moment.
const linkSkew = 10 * time.Second

// joinDelay returns how long a quorum that has just formed, or has just regained a victim, waits for an absent node.
func (m *Manager) joinDelay(id cluster.NodeID) time.Duration {
	full := m.conf.FenceDaemon.PostJoinDelay
	// A healthy node joins within this time if the network has just returned.
	least := min(full, max(m.conf.FenceDaemon.PostFailDelay, linkSkew+2*m.conf.Timing().Token))
	switch n := m.node(id); {
	case n.SeenToFail && !n.Online:
		return least
	case m.JoinedAt != 0 && m.conf.HasWitness():
		return max(least, full-time.Duration(m.Now-m.JoinedAt)*time.Millisecond)
	}
	return full
}

// noteJoins restarts the wait for absent nodes if a view adds a node or a cmand. Call it before the view is applied.
// Members that have hung count as new, and have seen no failure: they were the ones that were absent.
func (m *Manager) noteJoins(ev View) {
	for _, id := range ev.Online {
		if !m.node(id).Online {
			m.JoinedAt = 0
		}
	}
	for _, member := range ev.Members {
		if n := m.node(member.Node); !n.isMember() || n.Incarnation != member.Incarnation {
			m.JoinedAt = 0
		}
	}
	if ev.Lapsed {
		m.JoinedAt = 0
		for _, n := range m.allNodes {
			n.SeenToFail = false
		}
	}
}

// dateJoin sets state.JoinedAt from the first timestamp after a join, because a view carries no time.
func (m *Manager) dateJoin() {
	if m.JoinedAt == 0 && m.conf.HasWitness() {
		m.JoinedAt = m.Now
	}
}
