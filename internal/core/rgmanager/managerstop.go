package rgmanager

import (
	"fmt"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// `service rgmanager stop` empties a node, which keeps its vote. It is a second reason for a drain, beside an
// administrator's, and neither ends the other. The node itself remembers it until its next boot, and reports it in Probed.

var (
	whyManagerStopped   = reason.Define("manager-stopped", "rgmanager is stopped")
	whyManagerStoppedOn = reason.Define("manager-stopped-on", "rgmanager is stopped on {0}")
	whyManagerStarted   = reason.Define("manager-started", "rgmanager was started")
	whyAwaitsManager    = reason.Define("awaits-manager", "{0} takes no services until you run 'service rgmanager start' there")
	whyStaysDrained     = reason.Define("stays-drained", "{0} takes no services until you run 'clusvcadm --undrain {0}'")
)

// ManagerSwitched is `service rgmanager stop` or `start` on the node From. A stop is answered when the node is empty.
type ManagerSwitched struct {
	ID      string
	From    cluster.NodeID
	By      string
	Stopped bool
}

func (ManagerSwitched) kind() string { return "manager switched" }

// Since returns the protocol version that has introduced the event.
func (ManagerSwitched) Since() int { return featureManagerStop }

func (e ManagerSwitched) String() string {
	return fmt.Sprintf("rgmanager stopped=%t on %d", e.Stopped, e.From)
}

// KnowsManagerStop reports whether all members accept ManagerSwitched.
func (m *Manager) KnowsManagerStop() bool { return m.protocol >= featureManagerStop }

// drained reports whether the node is to run no services, for either reason.
func (n *node) drained() bool { return n.Drained || n.ManagerStopped }

// stopsManager reports whether a `service rgmanager stop` waits for the node to be empty.
func (n *node) stopsManager() bool { return n.ManagerStopped && n.Drain != nil }

func (m *Manager) managerSwitched(ev ManagerSwitched) {
	r := Request{ID: ev.ID, From: ev.From, By: ev.By, Verb: cluster.Drain, Target: ev.From}
	n := m.node(ev.From)
	switch {
	case !ev.Stopped && !n.ManagerStopped:
		m.do(Reply{On: ev.From, ID: ev.ID})
	case !ev.Stopped:
		m.setManagerStopped(ev.From, false)
		why := reason.New(whyManagerStarted)
		if n.Drained {
			why = reason.New(whyDetail, why, reason.New(whyStaysDrained, m.nodeName(ev.From)))
		}
		r.Verb = cluster.Undrain
		m.replyNow(&r, cluster.Success, 0, why.String())
	case !m.Quorate || m.Stopping || n.leaves(): // the node has no services, or is stopping them
		n.ManagerStopped = true
		m.do(Reply{On: ev.From, ID: ev.ID})
	case m.inMaintenance():
		n.ManagerStopped = true
		m.replyNow(&r, cluster.TryAgain, 0, m.maintenancePhase().Notice())
	default:
		m.changeGoal(r, func() { n.ManagerStopped = true })
	}
}

// setManagerStopped changes that reason for a drain without a request to answer.
func (m *Manager) setManagerStopped(id cluster.NodeID, stopped bool) {
	n := m.node(id)
	switch {
	case n.ManagerStopped == stopped || !m.KnowsManagerStop():
	case stopped || n.Drained || !m.Quorate || !n.hasReported():
		n.ManagerStopped, m.movesDue = stopped, true
	default:
		m.changeGoal(Request{By: "rgmanager", Verb: cluster.Undrain, Target: id}, func() { n.ManagerStopped = false })
	}
}

// managerStop returns the job that stops a service which `service rgmanager stop` cannot move, as in RHCS. It waits for a
// member that may be about to become a target.
func (m *Manager) managerStop(s *service) *job {
	id, n := s.Owner, m.node(s.Owner)
	if !n.stopsManager() || n.State != ready || m.pinned(s, forManagerStop) != unpinned {
		return nil
	}
	if m.awaitsMembers(id) || m.stopsLater(s, id) {
		return nil
	}
	delete(n.Drain.Failed, s.name)
	m.setHome(s, id)
	return &job{Kind: leave, Origin: id, Why: reason.New(whyManagerStoppedOn, m.nodeName(id))}
}
