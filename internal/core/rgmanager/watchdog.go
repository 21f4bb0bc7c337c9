package rgmanager

import (
	"maps"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

// The Intent holds each node's watchdog timeout, so that a quorum can fence a node by its watchdog without
// having seen it. A node that joins with a slower watchdog, or with none, gets no services until every later
// quorum is certain to know that. A node that leaves services behind waits for the same before it disarms.

var whyWatchdogUnstored = reason.Define("watchdog-unstored", "its watchdog has changed, and too few nodes have saved that; check the state directory on each node")

// selfFence returns the time after which a lost node's watchdog is certain to have reset it. It returns 0 in
// a two-node cluster, and if the node has reported no armed watchdog; the node may then never reset
// (docs/dev/rhcs/fencing-quorum.md, "Self-fencing and watchdogs").
func (m *Manager) selfFence(id cluster.NodeID) time.Duration {
	n := m.node(id)
	if !m.hasWatchdog(n) {
		return 0
	}
	return max(m.Timeouts().Watchdog+timing.ResetTime(time.Duration(n.Watchdog)*time.Millisecond), m.outageWait(id))
}

func (m *Manager) hasWatchdog(n *node) bool { return n.Watchdog != 0 && !m.conf.TwoNode }

// watchdogKeepsLocks reports whether a victim may keep its DLM locks after its watchdog's deadline. The protocol
// describes only the members. A victim of release 0.5 is known by its timeout, which was not stored.
func (m *Manager) watchdogKeepsLocks(victim cluster.NodeID) bool {
	unstored := m.node(victim).Watchdog != 0 && m.Watchdogs[victim] == 0
	return m.anyNode((*node).runsDLM) && unstored
}

// restoreWatchdogs gives the absent nodes of a forming quorum their stored timeouts. A node that these members have
// seen may since have given up its watchdog in another quorum.
func (m *Manager) restoreWatchdogs() {
	for id, n := range m.allNodes {
		weakened := !n.isMember() && weaker(m.Watchdogs[id], n.Watchdog)
		if n.Incarnation == 0 || weakened {
			n.Watchdog = m.Watchdogs[id]
		}
	}
}

// forgetUnconfirmedWatchdog handles a member that is lost before it has reported. If it had left services behind without
// a watchdog, it may still be in maintenance mode, which only its report rules out.
func (m *Manager) forgetUnconfirmedWatchdog(id cluster.NodeID) {
	unconfirmed := m.Quorate && !m.node(id).hasReported() && m.Watchdogs[id] == 0
	if unconfirmed {
		m.node(id).Watchdog = 0
	}
}

// weaker reports whether a watchdog timeout promises less than an earlier one. 0 promises nothing.
func weaker(timeout, earlier int64) bool { return earlier != 0 && (timeout == 0 || timeout > earlier) }

// LeavesBehind reports whether a service may be running on a node.
func (m *Manager) LeavesBehind(id cluster.NodeID) bool { return len(m.leftBehind(id)) > 0 }

// withdrawWatchdogs has the members store that a node has no watchdog, if it is about to leave services behind.
func (m *Manager) withdrawWatchdogs() {
	if !m.Quorate {
		return
	}
	for id, n := range m.allNodes {
		if n.State == leaving && n.Watchdog != 0 && m.OnlyVotes(id) && m.LeavesBehind(id) {
			n.Watchdog = 0
			m.Tracker.Stamp(m.quorumView()) // a restored peer would rely on the watchdog
			m.updateWatchdogs()
			n.WatchdogChanged = m.Revision
		}
	}
}

// awaitsWithdrawal reports whether a leaving node still needs the quorum to store that it has no watchdog.
func (m *Manager) awaitsWithdrawal() bool {
	return m.anyNode(func(n *node) bool { return n.State == leaving && n.watchdogUnstored() })
}

// mayDisarm reports whether neither this quorum nor a later one can rely on a member's watchdog.
func (m *Manager) mayDisarm(id cluster.NodeID) bool {
	n := m.node(id)
	return m.Quorate && n.Watchdog == 0 && !n.watchdogUnstored()
}

// updateWatchdogs brings the stored watchdog timeouts up to date, after a view or a node's report.
func (m *Manager) updateWatchdogs() {
	if !m.Quorate {
		return
	}
	next := map[cluster.NodeID]int64{}
	var weakened cluster.NodeIDs
	for _, id := range m.nodeIDs() {
		n, timeout := m.node(id), m.Watchdogs[id]
		switch {
		case n.isMember() && weaker(n.Watchdog, timeout):
			timeout, weakened = n.Watchdog, weakened.With(id)
		case n.hasReported():
			timeout = n.Watchdog
		case n.down() && timeout != 0 && m.LeavesBehind(id):
			timeout = 0 // release 0.6 disarms without asking
		}
		if timeout != 0 {
			next[id] = timeout
		}
	}
	if maps.Equal(next, m.Watchdogs) {
		return
	}
	m.Watchdogs = next
	m.intentChanged()
	for _, id := range weakened {
		m.node(id).WatchdogChanged = m.Revision
	}
}

// watchdogUnstored reports whether a later quorum could still rely on a watchdog that the node no longer has.
func (n *node) watchdogUnstored() bool { return n.WatchdogChanged != Revision{} }

// admitStoredWatchdogs gives work to the members whose changed watchdog is durable.
func (m *Manager) admitStoredWatchdogs() {
	for _, id := range m.nodesWhere((*node).watchdogUnstored) {
		n := m.node(id)
		if !m.Quorate || !m.Durable(n.WatchdogChanged) {
			continue
		}
		if n.WatchdogChanged = (Revision{}); n.hasReported() {
			m.nodeAvailable(id)
		}
	}
}
