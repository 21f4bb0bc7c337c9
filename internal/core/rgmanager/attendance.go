package rgmanager

import (
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Presence is the last known state of a node.
type Presence string

// The values of Presence.
const (
	PresenceMember     Presence = "member"
	PresenceRestarting Presence = "restarting"
	PresenceLeaving    Presence = "leaving"
	PresenceLeft       Presence = "left"     // it has stopped its services, in order or through its watchdog
	PresenceFenced     Presence = "fenced"   // a fence device or an administrator has confirmed that it is off
	PresenceUnfenced   Presence = "unfenced" // it is absent, and may run services or hold locks
	PresenceAwaited    Presence = "awaited"  // it is absent, and may be running the cluster
)

func (p Presence) down() bool { return p == PresenceLeft || p == PresenceFenced }

// Attendance is the state of all nodes in one corosync membership. Each member of a quorum stores it. It has no
// revision, because it can be older than an absent node's latest start. Only the membership proves it current.
type Attendance struct {
	Ring  cluster.RingID
	Nodes map[cluster.NodeID]Presence `json:",omitempty"`
	// CutOff holds the boot IDs of the fabric-fenced nodes.
	CutOff map[cluster.NodeID]string `json:",omitempty"`
}

// Equal reports whether two attendances are the same.
func (a Attendance) Equal(b Attendance) bool {
	return a.Ring == b.Ring && maps.Equal(a.Nodes, b.Nodes) && maps.Equal(a.CutOff, b.CutOff)
}

// Recollection is what a starting cmand knows about its latest quorum, and about its own absence since.
type Recollection struct {
	Attendance Attendance `json:",omitzero"`
	Rebooted   bool       `json:",omitempty"` // Attendance is from an earlier boot
	Left       bool       `json:",omitempty"` // the previous cmand left in order
	Crashed    bool       `json:",omitempty"` // the host went down while the previous cmand ran
}

// describes reports whether the attendance belongs to a corosync membership. A ring ID is unique only within
// one boot, because a power cut can lose its latest number.
func (r Recollection) describes(ring cluster.RingID) bool {
	return !r.Rebooted && r.Attendance.Ring == ring
}

// leftRunning reports whether a peer may have continued the cluster without the node that recalls. That is
// not the case if the node ran last and left in order, or if only its cmand has restarted. A node that recalls
// nothing may have been reinstalled.
func (r Recollection) leftRunning(peer cluster.NodeID) bool {
	switch r.Attendance.Nodes[peer] {
	case PresenceAwaited, "":
		return true
	case PresenceMember, PresenceRestarting, PresenceUnfenced:
		return r.Crashed || r.Left || r.Rebooted
	}
	return r.Crashed // the peer may have started and fenced the node
}

// Attendance returns the current state of all nodes. It is meaningful only with quorum.
func (m *Manager) Attendance() Attendance {
	a := Attendance{Ring: m.Ring, Nodes: map[cluster.NodeID]Presence{}, CutOff: map[cluster.NodeID]string{}}
	for _, id := range m.nodeIDs() {
		a.Nodes[id] = m.presence(id)
		if n := m.node(id); n.down() && n.cutOff() {
			a.CutOff[id] = n.Host
		}
	}
	return a
}

func (m *Manager) presence(id cluster.NodeID) Presence {
	switch n := m.node(id); {
	case n.Restarting:
		return PresenceRestarting
	case n.leaves():
		return PresenceLeaving
	case n.takesPart():
		return PresenceMember
	case n.Victim.Suspected:
		return PresenceAwaited
	case !n.down() || n.runsDLM() || n.Shared.Unverified || len(m.leftBehind(id)) > 0:
		return PresenceUnfenced
	case n.SaidOff:
		return PresenceFenced
	}
	return PresenceLeft
}

// ChangesAttendance reports whether an event can change the result of Manager.Attendance.
func ChangesAttendance(ev Event) bool {
	switch ev.(type) {
	case View, Restarting, Leaving, Inquired, Fenced, Acknowledged, Elapsed, DLMFenceRequested:
		return true
	}
	return false
}

// keepRecollections keeps what the members of a new cluster have stored, until they form a quorum. It drops that
// when corosync has no quorum, because the absent nodes may then have one. With two_node they always may.
func (m *Manager) keepRecollections(ev View) {
	switch {
	case !ev.Quorate && !m.conf.TwoNode:
		m.Recalled = nil
	case ev.Recalled != nil:
		m.Recalled = maps.Clone(ev.Recalled)
	}
}

// anyRecalls reports whether the recollection of any member satisfies a predicate.
func (m *Manager) anyRecalls(is func(Recollection) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(m.Recalled)), is)
}

// recallDown marks the nodes as down that a member knew to be down in the current corosync membership. Such a
// node has not been in a quorum since, because it would have needed a node of this membership, or fenced them.
func (m *Manager) recallDown() {
	for _, by := range slices.Sorted(maps.Keys(m.Recalled)) {
		r := m.Recalled[by]
		if !r.describes(m.Ring) {
			continue
		}
		for _, id := range m.nodesWhere(func(n *node) bool { return n.State == unknown && !n.Online }) {
			was := r.Attendance.Nodes[id]
			if !was.down() {
				continue
			}
			n := m.node(id)
			m.move(id, down)
			n.SaidOff = was == PresenceFenced
			if boot, cutOff := r.Attendance.CutOff[id]; cutOff {
				n.Host = boot
				n.apply(onFenced)
			}
		}
	}
}

// mayBeSuperseded reports whether the offline nodes may have run the cluster without changing the members'
// corosync membership. For that they need the vote of the quorum device, and must have fenced the members by
// their watchdogs. `latest` is the highest epoch that a member has stored.
func (m *Manager) mayBeSuperseded(latest uint64) bool {
	wouldHaveWaited := m.quorumView().ProvesByRoster() // the roster of an offline node lists the members
	ruledOutByDisk := m.Stale.DiskRead && m.Stale.DiskEpoch <= latest
	if m.conf.TwoNode || wouldHaveWaited || ruledOutByDisk {
		return false
	}
	selfFences := func(id cluster.NodeID) bool { return slices.ContainsFunc(m.methods(id), m.selfFencing) }
	offline := m.nodesWhere(func(n *node) bool { return !n.Online })
	return m.conf.CouldFormQuorum(offline) && slices.ContainsFunc(m.online(), selfFences)
}
