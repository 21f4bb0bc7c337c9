package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// A node that resumes after a hang sees its peer leave, exactly as if the peer had just failed. The peer may
// instead have run the cluster alone. Without a quorum disk, only the time tells the two apart, so both sides
// follow one limit, Timeouts.Absence:
//
//   - Members that were out of contact for longer form a new quorum, like nodes that have started
//     (View.Lapsed). Their services keep running, even while they wait for the peer.
//   - For that long after the loss of a node, no change is acknowledged unless the node is fenced.

// MayHaveContinuedWithout reports whether the other nodes can have run the cluster without `stayed`, and left no
// trace of it.
func (m *Manager) MayHaveContinuedWithout(stayed cluster.NodeIDs) bool {
	if !m.conf.DisjointQuorums() || m.conf.QuorumDisk != nil {
		return false
	}
	others := slices.DeleteFunc(slices.Clone(m.nodeIDs()), stayed.Has)
	wasUp := func(id cluster.NodeID) bool { return m.node(id).Online && !m.node(id).down() }
	return slices.ContainsFunc(others, wasUp) && m.conf.CouldFormQuorum(others)
}

// timeAbsences starts absenceTimer for each unfenced node that has just gone offline. `wasOnline` is the previous
// corosync membership. A new quorum cannot tell when the nodes went offline, and passes all nodes.
func (m *Manager) timeAbsences(wasOnline cluster.NodeIDs) {
	offline := m.nodesWhere(func(n *node) bool { return !n.Online })
	if !m.quorumView().ProvesByRoster() || !m.conf.CouldFormQuorum(offline) {
		return
	}
	for _, id := range offline {
		if wasOnline.Has(id) && m.Roster.Has(id) && m.node(id).victim() {
			m.stopTimer(absenceTimer, id)
			m.startTimer(m.Timeouts().Absence, absenceTimer, id)
		}
	}
}

// MayResumeUnaware reports whether a lost node could still resume after a hang, and take its state to be current.
func (m *Manager) MayResumeUnaware() bool {
	return m.quorumView().ProvesByRoster() && slices.ContainsFunc(m.nodeIDs(), func(id cluster.NodeID) bool { return m.timerRuns(absenceTimer, id) })
}

// noteLapse maintains LapsedInPlace. `hadQuorum` is the value of Quorate before the view.
func (m *Manager) noteLapse(ev View, hadQuorum bool) {
	lapsed := m.LapsedInPlace || ev.Lapsed && hadQuorum && slices.ContainsFunc(m.order, m.mayRunOnMember)
	m.LapsedInPlace = lapsed && ev.Quorate && !m.Quorate
}

func (m *Manager) mayRunOnMember(s *service) bool {
	return slices.ContainsFunc(s.MayRun, func(id cluster.NodeID) bool { return m.node(id).isMember() })
}
