package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// byHand records a successful run of fence_node, which may precede the cluster's detection of the node's
// loss.
type byHand struct {
	At     Time
	By     string // the user
	Method int
	Fabric bool `json:",omitempty"`
}

// fenceNode handles a successful run of fence_node. The success counts if the node is already waiting to be
// fenced, or if it leaves the corosync membership within the time that corosync needs to detect a dead node
// (RingTimeout).
func (m *Manager) fenceNode(id cluster.NodeID, h ByHand) {
	if !m.Quorate { // the other nodes cannot receive the report
		m.do(Reply{On: h.From, ID: h.ID, Result: cluster.NoQuorum})
		return
	}
	n, methods := m.node(id), m.methods(id)
	if h.Incarnation != n.Incarnation {
		// The victim rejoined before this report arrived, because the membership was stalled or the agent was
		// slow.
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

// checkFenceNode is called when a node should have left the corosync membership after a successful
// fence_node. If the node is still online, it records the fencing as failed.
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

// fencedByHand applies the success that fence_node has reported to a node that is waiting to be fenced, as if
// the cluster's own fence agent had succeeded.
func (m *Manager) fencedByHand(id cluster.NodeID) {
	n := m.node(id)
	v := &n.Victim
	if n.State == fenceClaimed {
		return
	}
	m.move(id, fenceClaimed)
	v.Method, v.Fabric, v.ByHand = n.ByHand.Method, n.ByHand.Fabric, n.ByHand.By
	if !m.node(v.By).takesPart() { // keep the member that last tried to fence the victim, unless it has left
		v.By = m.lowestMember()
	}
	m.fencingClaimed(id)
}

// forgetByHand discards a node's fence_node result, so that it cannot apply after the node has rejoined.
func (m *Manager) forgetByHand(id cluster.NodeID) {
	m.stopTimer(byHandTimer, id)
	m.node(id).ByHand = nil
}
