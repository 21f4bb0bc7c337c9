package rgmanager

// noteJoins restarts the wait for absent nodes if a view adds a node or a cmand. Call it before the view is applied.
// Members that have hung count as new, and have seen no failure: they were the ones that were absent.
func (m *Manager) noteJoins(ev View, hung bool) {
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
	}
	for _, n := range m.allNodes {
		n.SeenToFail = n.SeenToFail && !hung
	}
}

// dateJoin sets state.JoinedAt from the first timestamp after a join, because a view carries no time.
func (m *Manager) dateJoin() {
	if m.JoinedAt == 0 && m.conf.WitnessVotes() {
		m.JoinedAt = m.Now
	}
}
