package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// byHand is a fence_node that succeeded before the node was missed.
type byHand struct {
	At     Time
	By     string // the user
	Method int
	Fabric bool `json:",omitempty"`
}

// fenceNode takes a fence_node that succeeded. It holds for a victim, and for a
// node that leaves the ring in the time that a dead one would take.
func (m *Manager) fenceNode(id cluster.NodeID, h ByHand) {
	if !m.Quorate { // the others could not hear it
		m.do(Reply{On: h.From, ID: h.ID, Result: cluster.NoQuorum})
		return
	}
	n, methods := m.node(id), m.methods(id)
	if h.Incarnation != n.Incarnation { // the ring was stuck meanwhile, or the agent took long
		m.do(Reply{On: h.From, ID: h.ID, Result: cluster.Failure, Problem: m.nodeName(id) + " has rejoined the cluster in the meantime"})
		return
	}
	hand := &byHand{At: m.Now, By: h.By, Method: h.Method}
	if h.Method < len(methods) {
		if why := m.ineffective(methods[h.Method], id, h.From).String(); why != "" {
			m.do(Reply{On: h.From, ID: h.ID, Result: cluster.Failure, Problem: why})
			return
		}
		hand.Fabric = m.fabric(methods[h.Method])
	}
	if hand.Fabric {
		n.apply(onAgentStarted)
	}
	m.do(Reply{On: h.From, ID: h.ID, Result: cluster.Success})
	m.leavePowerAlone(id)
	n.ByHand = hand
	if n.victim() {
		m.fencedByHand(id)
		return
	}
	if hand.Fabric && n.Online {
		n.apply(onUnfenceRequired)
		n.Problem = reason.New(whyFencedManually, m.nodeName(id))
		m.do(Evict{On: h.From, Victim: id})
	}
	m.stopTimer(byHandTimer, id)
	m.startTimer(m.conf.RingTimeout(), byHandTimer, id)
}

// checkFenceNode is called when a node that fence_node is said to have fenced should
// have left the ring.
func (m *Manager) checkFenceNode(id cluster.NodeID) {
	n := m.node(id)
	if n.ByHand == nil {
		return
	}
	if n.Online {
		why := m.untrue(id).String()
		m.note(0, "err", "fence_node %s: %s", m.nodeName(id), why)
		m.record(cluster.Entry{What: "fence", By: n.ByHand.By, To: id, Result: cluster.Failure, Reason: why})
	}
	n.ByHand = nil
}

// fencedByHand takes fence_node's success for that of the method under way.
func (m *Manager) fencedByHand(id cluster.NodeID) {
	n := m.node(id)
	v := &n.Victim
	if n.State == fenceClaimed {
		return
	}
	m.move(id, fenceClaimed)
	v.Method, v.Fabric, v.ByHand = n.ByHand.Method, n.ByHand.Fabric, n.ByHand.By
	if !m.node(v.By).takesPart() { // else it has had its turn
		v.By = m.lowestMember()
	}
	m.fencingClaimed(id)
}

// forgetByHand drops what fence_node has said of an earlier life of a node.
func (m *Manager) forgetByHand(id cluster.NodeID) {
	m.stopTimer(byHandTimer, id)
	m.node(id).ByHand = nil
}
