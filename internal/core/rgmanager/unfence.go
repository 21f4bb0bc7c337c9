package rgmanager

import (
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// unfencePause is how long a node waits that could not unfence itself, before
// it tries again.
const unfencePause = 10 * time.Second

// contestedPause is how long it waits while the other node of two may cut it off.
const contestedPause = 3 * time.Second

// admit has a node that takes part say what it runs, and unfence itself where
// its <unfence> says how, once after each boot of its host (fencing-quorum,
// "Unfencing"). It is given nothing before both have ended well. One that was
// cut off from its storage, and has not been booted since, may not run
// anything: what its VMs would write after unfencing is old. A node
// may not know that it was cut off; so a restart of cmand does not unfence it: a boot
// of its host does, or fence_node -U.
func (m *Manager) admit(id cluster.NodeID) {
	n := m.node(id)
	switch {
	case n.cutOff():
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

// needsUnfencing reports whether a node has something to do before it may use
// its storage.
func (m *Manager) needsUnfencing(id cluster.NodeID) bool {
	return len(unfenceDevices(m.conf.NodeByID(id))) > 0
}

// unfenceDevices returns the unfence devices of a node, which may be nil.
func unfenceDevices(n *conf.Node) []conf.Device {
	if n == nil {
		return nil
	}
	return n.Unfence
}

// keptOut reports whether a node is given nothing though its cmand takes part.
func (m *Manager) keptOut(id cluster.NodeID) bool {
	n := m.node(id)
	return n.cutOff() || !n.unfenced() && m.needsUnfencing(id)
}

// contested reports whether the other node of a cluster of two may have the quorum as well,
// and cut this one off: it is away, and not known to be off.
func (m *Manager) contested() bool {
	return m.conf.TwoNode && m.anyNode(func(n *node) bool { return !n.takesPart() && !n.down() })
}

// unfence has a node run the devices of its <unfence>.
func (m *Manager) unfence(id cluster.NodeID) {
	n := m.node(id)
	if m.contested() {
		m.startTimer(contestedPause, unfenceTimer, id)
		return
	}
	n.Unfence = m.nextOp()
	m.do(Unfence{Op: n.Unfence, On: id})
}

// unfenceAgain is called when the pause after a failure is over.
func (m *Manager) unfenceAgain(id cluster.NodeID) {
	if n := m.node(id); n.takesPart() && m.Quorate && m.keptOut(id) && !n.cutOff() {
		m.unfence(id)
	}
}

// unfenced ends an Unfence, or is fence_node -U, an administrator's word that
// the node may use its storage again.
func (m *Manager) unfenced(ev Unfenced) {
	n := m.node(ev.Node)
	if !m.lists(ev.Node) || ev.ByHand == "" && (!n.takesPart() || n.Unfence != ev.Op) {
		return
	}
	n.Unfence = Op{}
	if ev.Error != "" {
		m.note(ev.Node, "err", "unfence %s failed: %s", m.nodeName(ev.Node), ev.Error)
		if n.Problem.Text != ev.Error {
			m.record(cluster.Entry{What: "unfence", To: ev.Node, By: ev.ByHand, Result: cluster.Failure, Reason: ev.Error})
		}
		n.apply(onUnfenceRequired)
		n.Problem = reason.Literal(ev.Error)
		m.startTimer(unfencePause, unfenceTimer, ev.Node)
		return
	}
	if ev.ByHand == "" && m.contested() { // the other one may have cut it off since
		m.unfence(ev.Node)
		return
	}
	m.note(ev.Node, "notice", "unfence %s success", m.nodeName(ev.Node))
	m.record(cluster.Entry{What: "unfence", To: ev.Node, By: ev.ByHand})
	m.stopTimer(unfenceTimer, ev.Node)
	n.apply(onUnfenced)
	n.Registered, n.Problem = true, reason.Reason{}
	if n.answers() && m.Quorate {
		m.nodeAvailable(ev.Node)
	}
}
