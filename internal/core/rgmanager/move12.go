package rgmanager

import "fangnetz/internal/model/cluster"

// In protocol 12, event handlers begin automatic moves themselves, and the order of those moves is a decision that
// all members must share. These rules apply only during a rolling upgrade from release 0.5.

// begin12 begins the move that `plan` returns, if any. From featureMovePass on, it does nothing and returns false.
func (m *Manager) begin12(s *service, plan func(*service) *job) bool {
	if m.protocol >= featureMovePass {
		return false
	}
	if j := plan(s); j != nil {
		m.begin(s, j)
	}
	return true
}

// pursue12 begins the moves of a drain or undrain request.
func (m *Manager) pursue12(plan func(*service) *job) {
	if m.protocol < featureMovePass {
		m.placeEach(m.ranked, func(s *service) { m.begin12(s, plan) })
	}
}

func (m *Manager) failback12(s *service, id cluster.NodeID) bool {
	if s.Home == id {
		m.begin12(s, m.returnMove)
	}
	return m.begin12(s, func(s *service) *job { return m.failbackMove(s, id) })
}

func (m *Manager) afterJob12(s *service, j *job, joined cluster.NodeIDs) {
	if j.Request == nil || j.Kind == restart {
		target, _ := m.bestTarget(s, joined, m.eligible())
		m.begin12(s, func(s *service) *job { return m.failbackMove(s, target) })
	}
	if s.Owner != 0 && !m.stays(s, j) {
		m.begin12(s, m.drainMove)
	} else if s.Job == nil && m.node(s.Owner).Drained {
		s.StuckOn = s.Owner
	}
	if !m.refusedAtHome(s, j) {
		m.begin12(s, m.returnMove)
	}
}

// afterFencing12 repeats the migrations from drained nodes that the loss of a node may have interrupted.
func (m *Manager) afterFencing12() {
	for _, s := range m.order {
		if s.migratory() {
			m.begin12(s, m.drainMove)
		}
	}
}

func (m *Manager) reconcileMoves12() {
	if s, j := m.rebalanceMove(); j != nil {
		m.begin12(s, func(*service) *job { return j })
	}
	m.advanceEvictions()
	due := m.movesDue && m.Quorate
	if m.movesDue = false; !due || !m.anyNode(func(n *node) bool { return n.Drained }) {
		return
	}
	for _, s := range m.ranked {
		if s.StuckOn != s.Owner && len(s.MayRun) == 1 && m.node(s.Owner).State == ready {
			m.begin12(s, m.drainMove)
		}
	}
}
