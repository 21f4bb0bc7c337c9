package rgmanager

import (
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// While a cmand restarts, a stand-in keeps its node's watchdog fed (local.StandIn). Watchdog and fabric fencing
// assume that nothing does. One rule keeps them safe:
//
//	A node that may have a stand-in is not fenced until it has left the corosync membership, or RestartTime has
//	passed. The stand-in ends no later than that.

// RestartTime replaces GraceTime for a cmand that has announced its restart. systemd starts the next cmand only
// after the units that precede it, and each of those may take 90 s to stop and as long to start.
const RestartTime = 5 * time.Minute

// Restarting announces that a node's cmand is about to exit, and that a new one will adopt its services.
type Restarting struct {
	Node        cluster.NodeID
	Incarnation uint64
}

func (Restarting) kind() string     { return "restarting" }
func (e Restarting) String() string { return fmt.Sprintf("restarting %d", e.Node) }

func (m *Manager) restarting(ev Restarting) {
	if n := m.node(ev.Node); n.isMember() && n.Incarnation == ev.Incarnation && !n.Restarting {
		n.Restarting = true
		m.note(0, "notice", "cmand on %s is restarting; its services keep running", m.nodeName(ev.Node))
	}
}

// Restarts reports whether the members allow a node's cmand RestartTime to return.
func (m *Manager) Restarts(id cluster.NodeID) bool { return m.node(id).Restarting }

// AwaitsSync reports whether a member would lose quorum, and so its services, if the members that have the
// durable state left now.
func (m *Manager) AwaitsSync() bool {
	unsynced := func(id cluster.NodeID) bool { return m.Roster.Of(id) == epoch.Joining }
	return m.Quorate && slices.ContainsFunc(m.nodesWhere((*node).isMember), unsynced)
}

// awaitDaemon gives the cmand of an online node time to return.
func (m *Manager) awaitDaemon(id cluster.NodeID) {
	grace := GraceTime
	if m.node(id).Restarting {
		grace = RestartTime
	}
	m.setNodeState(id, lost)
	m.startTimer(grace, graceTimer, id)
}

// mayBeRestarting reports whether a forming quorum must treat a node as restarting. The members can have missed
// the announcement, because their own cmands were not running.
func (m *Manager) mayBeRestarting(id cluster.NodeID) bool {
	n := m.node(id)
	if !n.Online {
		return false
	}
	reliesOnDeadline := slices.ContainsFunc(m.methods(id), func(f conf.FenceMethod) bool { return m.fabric(f) || m.selfFencing(f) })
	newcomers := len(m.LastKnown) > 0 && !m.anyLastKnown(func(r LastKnown) bool { return r.describes(m.Ring) })
	return n.Restarting || reliesOnDeadline || newcomers || m.anyLastKnown(LastKnown.sawRestart)
}

// sawRestart reports whether any cmand was restarting. Such restarts often affect all nodes at once.
func (r LastKnown) sawRestart() bool {
	for _, p := range r.NodeStates.Nodes {
		if p == PresenceRestarting {
			return true
		}
	}
	return false
}

// restartsInPlace reports whether the members come from a restart of cmand, and corosync has kept its quorum
// since. Services still run on them, and may need the vote of the quorum device.
func (m *Manager) restartsInPlace() bool {
	return m.anyLastKnown(func(r LastKnown) bool { return r.describes(m.Ring) || !r.Rebooted && r.sawRestart() })
}

// awaitRestart makes a forming quorum wait for the cmand of an online node.
func (m *Manager) awaitRestart(id cluster.NodeID) {
	m.node(id).Restarting = true
	m.awaitDaemon(id)
	m.note(0, "notice", "Waiting for cmand on %s, which may be restarting", m.nodeName(id))
}

// restartForbids returns why a configuration update must wait, or "". A stand-in cannot learn new timeouts, and
// the other nodes rely on them.
func (m *Manager) restartForbids(next *conf.Config) string {
	away := m.nodesWhere(func(n *node) bool { return n.Restarting })
	if len(away) == 0 || next.Timing() == m.conf.Timing() {
		return ""
	}
	return fmt.Sprintf("Cannot change the nodes, the quorum device or the timeouts while cmand on %s is restarting. Try again when it has joined.", m.names(away))
}
