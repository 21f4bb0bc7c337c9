package rgmanager

import (
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/model/cluster"
)

// startFailed tries the next node after a failed start has been cleaned up. If that start was the job's last
// attempt (LastResort), the job fails.
func (m *Manager) startFailed(s *service) {
	j := s.Job
	if j.LastResort {
		m.outOfNodes(s)
		return
	}
	j.Tried = j.Tried.With(j.Node)
	if !j.TryOtherNodes && j.Kind != relocate && j.Kind != enableByDomain {
		m.noteAttempt(s, j.Node, "warning", "#71: Relocating failed service %s", s.name)
		j.TryOtherNodes = true
	}
	m.tryNextNode(s)
}

// tryNextNode chooses the next node for a start or relocation and starts the service there
// (docs/dev/rhcs/rgmanager.md, "Failure, recovery policy, restart limits": Relocation).
func (m *Manager) tryNextNode(s *service) {
	j := s.Job
	m.placed, m.ledger = nil, nil // these caches are stale, because the service has left a node
	online := m.eligible()
	requested := m.fit(s, j.Target, online)
	// A VM that was running returns to its node rather than start on one that is unfit for it.
	unfit := func(id cluster.NodeID) bool {
		return m.relocatesRunning(s, j, j.From) && id != j.From && !m.mayMove(s, j.From, id)
	}
	if j.Target != 0 && (requested.Rival != "" || requested.Rule == placement.NotReady || unfit(j.Target)) {
		// The target has become unsuitable since it was chosen.
		j.Tried = j.Tried.With(j.Target)
	}
	// In an automatic move, such as a failback, the service was healthy on the source node (Origin), so that
	// node remains a candidate.
	own := j.Kind == relocate && j.Request == nil
	others := slices.DeleteFunc(slices.Clone(online), func(id cluster.NodeID) bool {
		return j.Tried.Has(id) || unfit(id) || id == j.Origin && j.Kind != enableByDomain && !own
	})
	if j.Target != 0 && !j.Tried.Has(j.Target) && online.Has(j.Target) && !requested.Full {
		if requested.Allowed() {
			m.startOn(s, j.Target)
		} else {
			m.lastResort(s)
		}
		return
	}
	switch target, ok := m.bestTarget(s, others, others); {
	case ok:
		m.startOn(s, target)
	case j.Kind == enableByDomain || j.Kind != relocate && m.alone(j, others):
		m.outOfNodes(s)
	default:
		m.lastResort(s)
	}
}

// alone reports whether no other node is left to try, in which case the service stays stopped. It returns
// false if an untried node is up but accepts no services, such as a drained node, or if the service ran on
// the job's first node (Origin) and that node is drained. In both cases Manager.lastResort tries Origin again.
func (m *Manager) alone(j *job, others cluster.NodeIDs) bool {
	if len(others) > 0 {
		return false
	}
	if j.From == j.Origin && m.node(j.Origin).drained() {
		return false
	}
	return !slices.ContainsFunc(m.ready(), func(id cluster.NodeID) bool { return id != j.Origin && !j.Tried.Has(id) })
}

// lastResort starts a service on the job's first node (Origin) after no other node could start it.
func (m *Manager) lastResort(s *service) {
	j := s.Job
	unfit := j.From != j.Origin && m.fit(s, j.Origin, m.eligible()).Score == placement.Illegal
	// A drained origin is acceptable if the service ran there, because the alternative is an outage.
	if !m.ready().Has(j.Origin) || m.node(j.Origin).storageBlocks() || unfit {
		m.outOfNodes(s)
		return
	}
	m.noteAttempt(s, j.Origin, "warning", "#70: Failed to relocate %s; restarting locally", s.name)
	j.LastResort = true
	m.startOn(s, j.Origin)
}

// giveUp finishes a job and leaves the service stopped until the manager next considers starting it
// (Manager.evaluate). A disabled or failed service keeps its state.
func (m *Manager) giveUp(s *service, r cluster.Result) {
	if s.State != cluster.Disabled && s.State != cluster.Failed {
		m.transition(s, cluster.Stopped)
	}
	m.finish(s, r)
}

// staysMounted reports whether the requested move of a <service> has failed only to unmount a file system. That is then
// mounted on its node and nowhere else, so the service can continue there.
func (m *Manager) staysMounted(s *service, f *cluster.ResourceFailure) bool {
	j := s.Job
	moves := s.isTree() && j.Kind == relocate && j.Phase == stopping && m.requested(j) && slices.Equal(s.MayRun, cluster.NodeIDs{j.Node})
	mayStart := m.ready().Has(j.Node) && !m.Locked && !m.inMaintenance() && m.dependencyMet(s) && !s.removed
	unwanted := slices.ContainsFunc(s.Queue, Request.turnsOff)
	return moves && mayStart && !unwanted && f.IsUnmount()
}

// restartInPlace starts such a service again. The job then ends like one that no other node could take.
func (m *Manager) restartInPlace(s *service) {
	j := s.Job
	m.note(j.Node, "warning", "#70: Failed to relocate %s; restarting locally", s.name)
	j.LastResort, j.Suspect, j.Phase = true, true, starting
	m.transition(s, cluster.Starting)
	s.Owner, s.Changed = j.Node, m.Now
	m.do(Start{Op: m.opOf(s), On: j.Node, Service: s.name, Devices: s.Trials.Devices, Sizes: s.Trials.Sizes, InPlace: true})
}
