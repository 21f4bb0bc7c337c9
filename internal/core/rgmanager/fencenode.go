package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// manualFenceResult records a successful run of fence_node, which may precede the cluster's detection of the node's
// loss.
type manualFenceResult struct {
	At     Time
	By     string // the user
	Method int
	Fabric bool `json:",omitempty"`
}

// fenceNode handles a successful run of fence_node. The success counts if the node is already waiting to be
// fenced, or if it leaves the corosync membership within the time that corosync needs to detect a dead node
// (RingTimeout).
func (m *Manager) fenceNode(id cluster.NodeID, h ManualFence) {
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
	hand := &manualFenceResult{At: m.Now, By: h.By, Method: h.Method}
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
	n.ManualFence = hand
	if n.victim() {
		n.Victim.SeenOff = n.Victim.SeenOff || h.WasMember && !n.Online && m.protocol >= featureAnyWitness
		m.applyManualFence(id)
		return
	}
	if hand.Fabric && n.Online {
		n.apply(onUnfenceRequired)
		n.Problem = reason.New(whyFencedManually, m.nodeName(id))
		m.do(Evict{On: h.From, Victim: id})
	}
	m.stopTimer(manualFenceTimer, id)
	m.startTimer(m.conf.RingTimeout(), manualFenceTimer, id)
}

// checkFenceNode is called when a node should have left the corosync membership after a successful
// fence_node. If the node is still online, it records the fencing as failed.
func (m *Manager) checkFenceNode(id cluster.NodeID) {
	n := m.node(id)
	if n.ManualFence == nil {
		return
	}
	if n.Online {
		why := m.untrue(id).String()
		m.note(0, "err", "fence_node %s: %s", m.nodeName(id), why)
		m.addFenceHistory(cluster.Entry{By: n.ManualFence.By, To: id, Result: cluster.Failure}, cluster.FenceReport{Kind: cluster.FencedOnRequest, Error: why})
	}
	n.ManualFence = nil
}

// applyManualFence applies the success that fence_node has reported to a node that is waiting to be fenced, as if
// the cluster's own fence agent had succeeded.
func (m *Manager) applyManualFence(id cluster.NodeID) {
	n := m.node(id)
	v := &n.Victim
	if n.State == fenceClaimed {
		return
	}
	m.setNodeState(id, fenceClaimed)
	v.Method, v.Fabric, v.User = n.ManualFence.Method, n.ManualFence.Fabric, n.ManualFence.By
	if !m.node(v.By).isMember() { // keep the member that last tried to fence the victim, unless it has left
		v.By = m.lowestMember()
	}
	m.fencingClaimed(id)
}

// forgetManualFence discards a node's fence_node result, so that it cannot apply after the node has rejoined.
func (m *Manager) forgetManualFence(id cluster.NodeID) {
	m.stopTimer(manualFenceTimer, id)
	m.node(id).ManualFence = nil
}
