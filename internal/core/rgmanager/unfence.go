package rgmanager

import (
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// unfencePause is how long a node waits before it retries a failed unfencing.
const unfencePause = 10 * time.Second

// contestedPause is how long a node postpones unfencing while its peer in a two-node cluster may be
// fabric-fencing it.
const contestedPause = 3 * time.Second

// admit asks a member which services it runs and, if it has an <unfence> section, tells it to unfence itself
// once per boot of its host (docs/dev/rhcs/fencing-quorum.md, "Unfencing"). The node gets no services until
// it has answered and is unfenced. A node that was fabric-fenced and has not rebooted since must not run
// anything, because its VMs would write stale data after unfencing. A node might not know that it was fenced,
// so a restart of cmand does not unfence the node. Only a reboot or fence_node -U does.
func (m *Manager) admit(id cluster.NodeID) {
	n := m.node(id)
	switch {
	case n.fabricFenced():
		n.Problem = reason.New(whyNeedsReboot, m.nodeName(id))
		m.note(id, "err", "%s cannot run services: %s", m.nodeName(id), n.Problem)
		for _, s := range m.order {
			m.do(Stop{Op: m.nextOp(), On: id, Service: s.name, Hard: true})
		}
	case m.needsUnfencing(id) && !n.unfenced():
		m.unfence(id)
	}
	m.probe(id)
}

// needsUnfencing reports whether a node must be unfenced before it may use its storage.
func (m *Manager) needsUnfencing(id cluster.NodeID) bool {
	return len(unfenceDevices(m.conf.NodeByID(id))) > 0
}

// unfenceDevices returns the unfence devices of a node. n may be nil.
func unfenceDevices(n *conf.Node) []conf.Device {
	if n == nil {
		return nil
	}
	return n.Unfence
}

// excluded reports whether a member gets no services because it is fabric-fenced or not yet unfenced, or
// because a change of its watchdog is not durable yet.
func (m *Manager) excluded(id cluster.NodeID) bool {
	n := m.node(id)
	return n.fabricFenced() || !n.unfenced() && m.needsUnfencing(id) || n.watchdogUnstored()
}

// contested reports whether a node of a two-node cluster is neither a member nor known to be off. That node
// may also have quorum, and may fabric-fence the remaining member.
func (m *Manager) contested() bool {
	return m.conf.TwoNode && m.anyNode(func(n *node) bool { return !n.isMember() && !n.down() })
}

// unfence tells a node to run the devices in its <unfence> section. While the peer in a two-node cluster may
// be fabric-fencing the node, it schedules a retry instead.
func (m *Manager) unfence(id cluster.NodeID) {
	n := m.node(id)
	if m.contested() {
		m.startTimer(contestedPause, unfenceTimer, id)
		return
	}
	n.Unfence = m.nextOp()
	m.do(Unfence{Op: n.Unfence, On: id})
}

// unfenceAgain retries unfencing when the unfenceTimer expires.
func (m *Manager) unfenceAgain(id cluster.NodeID) {
	if n := m.node(id); n.isMember() && m.Quorate && m.excluded(id) && !n.fabricFenced() {
		m.unfence(id)
	}
}

// unfenced handles the result of an Unfence or of fence_node -U, with which an administrator allows the
// node to use its storage again.
func (m *Manager) unfenced(ev Unfenced) {
	n := m.node(ev.Node)
	if !m.lists(ev.Node) || ev.User == "" && (!n.isMember() || n.Unfence != ev.Op) {
		return
	}
	n.Unfence = Op{}
	if ev.Error != "" {
		m.note(ev.Node, "err", "unfence %s failed: %s", m.nodeName(ev.Node), ev.Error)
		if n.Problem.Text != ev.Error {
			m.addHistory(cluster.Entry{What: cluster.EntryUnfence, To: ev.Node, By: ev.User, Result: cluster.Failure}, reason.Literal(ev.Error))
		}
		n.apply(onUnfenceRequired)
		n.Problem = reason.Literal(ev.Error)
		m.startTimer(unfencePause, unfenceTimer, ev.Node)
		return
	}
	if ev.User == "" && m.contested() { // the peer may have fabric-fenced the node again since
		m.unfence(ev.Node)
		return
	}
	m.note(ev.Node, "notice", "unfence %s success", m.nodeName(ev.Node))
	m.addEntry(cluster.Entry{What: cluster.EntryUnfence, To: ev.Node, By: ev.User})
	m.stopTimer(unfenceTimer, ev.Node)
	n.apply(onUnfenced)
	n.Registered, n.Problem = true, reason.Reason{}
	if n.hasReported() && m.Quorate {
		m.nodeAvailable(ev.Node)
	}
}
