package rgmanager

import (
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/model/cluster"
)

// startFailed continues after a failed start that was cleaned up.
func (m *Manager) startFailed(s *service) {
	j := s.Job
	if j.LastResort {
		m.outOfNodes(s)
		return
	}
	j.Tried = j.Tried.With(j.Node)
	if !j.Relocating && j.Kind != relocate && j.Kind != enableByDomain {
		m.noteAttempt(s, j.Node, "warning", "#71: Relocating failed service %s", s.name)
		j.Relocating = true
	}
	m.tryNextNode(s)
}

// tryNextNode tries the next node (rgmanager, "Failure, recovery policy, restart
// limits": Relocation).
func (m *Manager) tryNextNode(s *service) {
	j := s.Job
	m.placed, m.ledger = nil, nil // it has left a place
	online := m.eligible()
	requested := m.fit(s, j.Target, online)
	if j.Target != 0 && (requested.Rival != "" || requested.Rule == placement.NotReady) { // since it was chosen
		j.Tried = j.Tried.With(j.Target)
	}
	own := j.Kind == relocate && j.Request == nil // a failback: it was well where it was
	others := slices.DeleteFunc(slices.Clone(online), func(id cluster.NodeID) bool {
		return j.Tried.Has(id) || id == j.Origin && j.Kind != enableByDomain && !own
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

// alone reports whether no other node is left that could be tried: then a service stays
// stopped. Drained ones are there, but may not have it: that is the case of the last
// resort. So is a service that ran on a drained node.
func (m *Manager) alone(j *job, others cluster.NodeIDs) bool {
	if len(others) > 0 {
		return false
	}
	if j.From == j.Origin && m.node(j.Origin).Drained {
		return false
	}
	return !slices.ContainsFunc(m.ready(), func(id cluster.NodeID) bool { return id != j.Origin && !j.Tried.Has(id) })
}

// lastResort starts a service where it came from, when no other node could.
func (m *Manager) lastResort(s *service) {
	j := s.Job
	unfit := j.From != j.Origin && m.fit(s, j.Origin, m.eligible()).Score == placement.Illegal
	if !m.ready().Has(j.Origin) || m.node(j.Origin).storageBlocks() || unfit { // a drained one is better than none, if it ran there
		m.outOfNodes(s)
		return
	}
	m.noteAttempt(s, j.Origin, "warning", "#70: Failed to relocate %s; restarting locally", s.name)
	j.LastResort = true
	m.startOn(s, j.Origin)
}

// giveUp leaves the service stopped until the next transition, or disabled if
// it was so.
func (m *Manager) giveUp(s *service, r cluster.Result) {
	if s.State != cluster.Disabled && s.State != cluster.Failed {
		m.transition(s, cluster.Stopped)
	}
	m.finish(s, r)
}
