package rgmanager

import (
	"time"

	"fangnetz/internal/core/clock"
	"fangnetz/internal/model/cluster"
)

// Clock updates cluster time, the clock that all nodes share, from the timestamp of a message. It returns
// any log messages about the sender's clock. All nodes must call it at the same place in the order of events.
func (m *Manager) Clock(from cluster.NodeID, at Time) []Action {
	m.actions, m.finds = nil, nil
	n := m.node(from)
	if !m.lists(from) || at <= 0 {
		return nil
	}
	if n.Clock == nil {
		known, _ := m.clocks()
		n.Clock = m.NewNode(at, known)
	}
	known, members := m.clocks()
	if m.Stalled(members) {
		n.Clock.Timestamp = 0
	}
	m.Observe(n.Clock, at, known, members)
	m.dateJoin()
	if n.isMember() {
		m.logSkew(from)
	}
	return m.actions
}

// clocks returns the known clocks of all nodes and those of the members, in the order of the node IDs.
// It runs for every message, so it looks each node up once.
func (m *Manager) clocks() (known, members []*clock.Node) {
	count := len(m.Nodes)
	both := make([]*clock.Node, 2*count)
	known, members = both[:0:count], both[count:count]
	for _, id := range m.nodeIDs() {
		n := m.Nodes[id]
		if n == nil || n.Clock == nil {
			continue
		}
		if known = append(known, n.Clock); n.isMember() {
			members = append(members, n.Clock)
		}
	}
	return known, members
}

// logSkew logs a message when a node's clock deviates from the others or is synchronized again, once per
// change.
func (m *Manager) logSkew(id cluster.NodeID) {
	skew, changed := m.NewSkew(m.node(id).Clock)
	if !changed {
		return
	}
	if skew == 0 {
		m.note(0, "notice", "the clock of %s is synchronized again", m.nodeName(id))
		return
	}
	direction := "ahead of"
	if skew < 0 {
		direction = "behind"
	}
	m.note(0, "warning", "the clock of %s is %s %s the other nodes' clocks", m.nodeName(id),
		(time.Duration(skew) * time.Millisecond).Abs().Round(100*time.Millisecond), direction)
}

// offset returns how many milliseconds a member's clock is ahead of the median clock, or nil if that is unknown.
func (m *Manager) offset(n *node) *int64 {
	if !n.isMember() || n.Clock == nil {
		return nil
	}
	_, members := m.clocks()
	return new(m.Skew(n.Clock, members))
}
