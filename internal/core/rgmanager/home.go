package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A service that a drain or a shutdown moves remembers its node as service.Home, and returns there later.

// setHome records the node that a service has to leave as its "home node", so that the service can return
// later. An earlier home node is kept.
func (m *Manager) setHome(s *service, id cluster.NodeID) {
	if s.Home == 0 {
		s.Home = id
	}
}

// updateHome updates service.Home, the node to which a service will return, after a job has ended.
func (m *Manager) updateHome(s *service, j *job) {
	returning := j.Drain != 0 && j.Drain == j.Target
	unfit := returning && !m.mayMove(s, s.Owner, j.Target)
	switch {
	case j.Request != nil && j.From != s.Owner && j.Kind != restart:
		s.Home = 0 // an administrator has moved or stopped the service
	case returning && s.Owner != j.Target && (s.Owner == 0 || j.Phase == queued || !m.eligible().Has(j.Target) || unfit):
		// Move the service back later: it is stopped, its move had not begun, or its home node cannot take it.
		s.Home = j.Target
	case returning && s.Owner != j.Target && j.Interrupted:
		s.Home = j.Target
	case j.Tried.Has(s.Home) && m.eligible().Has(s.Home):
		s.Home = 0 // the service failed to start on its home node
	case j.Request == nil && j.Drain == 0 && j.Target != 0 && j.Target == s.Owner:
		s.Home = 0 // the service has moved to a better node
	}
}

// returnMove returns the job that moves a service back to its home node, unless that node is still
// drained. If the move is only temporarily impossible, the service keeps its home node and returns later.
func (m *Manager) returnMove(s *service) *job {
	id := s.Home
	if m.inMaintenance() || id == 0 || m.node(id).drained() {
		return nil
	}
	staysOff := s.State == cluster.Disabled || s.State == cluster.Failed
	pointless := !m.lists(id) || s.Owner == id || staysOff
	if pointless && s.Job == nil && !m.node(id).leaves() {
		s.Home = 0
		return nil
	}
	online := m.eligible()
	if why := m.returnObstacle(s, online); !why.IsZero() {
		m.noteUnmoved(id, s.name, why)
		return nil
	}
	suits := m.fit(s, id, online).Allowed() && m.comparePeers(s, id, s.Owner) <= 0
	if s.Home = 0; !suits {
		m.noteUnmoved(id, s.name, reason.New(whyHomeIneligible, m.explain(s, m.rater(s, online)(id))))
		return nil
	}
	why := whyNodeBack
	if m.node(id).Drain != nil {
		why = whyNodeUndrained
	}
	return &job{Kind: s.moveKind(), Origin: s.Owner, Target: id, Drain: id, Why: reason.New(why, m.nodeName(id))}
}

// returnObstacle returns why a service cannot return to its home node yet, or the zero Reason.
func (m *Manager) returnObstacle(s *service, online cluster.NodeIDs) reason.Reason {
	id, p := s.Home, m.pinned(s, forReturn)
	homeLeaves := m.node(id).leaves() && p != pinBusy
	homeAbsent := !online.Has(id) && (p == unpinned || p == pinStorageHangs)
	switch {
	case homeLeaves || homeAbsent:
		return reason.New(whyReturnsAfterJoin, m.nodeName(id))
	case p != unpinned:
		return m.whyReturnsLater(s, p)
	case m.yielded(id):
		return reason.New(whyReturnsAfterPlan, m.nodeName(id))
	case m.awaitsFeatures(s, id):
		return reason.New(whyReturnsWhenFit, "it has not reported its CPU features")
	case !m.mayTry(s, id):
		return reason.New(whyReturnsWhenFit, m.problems(s, id, anyProblem))
	case m.onProbation(id):
		return reason.New(whyReturnsAfterDelay)
	}
	return m.cpuRefusal(s, id)
}

// stay applies nofailback when a node rejoins: services in a nofailback domain stay where the node's
// shutdown moved them. It skips a drained node, because an undrain moves services back despite nofailback.
func (m *Manager) stay(id cluster.NodeID) {
	if m.node(id).drained() {
		return
	}
	for _, s := range m.order {
		moves := s.State == cluster.Started || s.Job != nil && s.Job.Drain != id
		if s.Home == id && moves && s.domain.NoFailback {
			s.Home = 0
		}
	}
}
