package rgmanager

import (
	"cmp"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A node has no room for a service if it lacks the memory, or if it has another member of a
// strict anti-affinity group. Unlike the other placement rules, that changes whenever some
// service stops or moves, so the service waits and is reconsidered then.

// constrains reports whether cluster.conf uses memory placement or anti-affinity.
func (m *Manager) constrains() bool { return m.byMemory() || len(m.groups) > 0 }

// constrained reports whether memory placement or anti-affinity applies to a service.
func (m *Manager) constrained(s *service) bool { return m.byMemory() || s.group != nil }

// noRoom returns why a node has no room for a service; empty if it has.
func (m *Manager) noRoom(s *service, id cluster.NodeID) reason.Code {
	switch {
	case !m.constrained(s) || s.keepsPlace(id):
		return ""
	case s.group != nil && s.group.strict && len(s.peersOn(id)) > 0:
		return whyAntiAffinity
	case m.byMemory() && m.lacksMemory(s, id):
		return whyNoMemory
	}
	return ""
}

// fullNodes returns the nodes that would accept a service if they had room.
func (m *Manager) fullNodes(s *service, online cluster.NodeIDs) cluster.NodeIDs {
	if !m.constrained(s) {
		return nil
	}
	return filter(online, func(id cluster.NodeID) bool { return m.fit(s, id, online).Full })
}

// shortlist returns the fittest of the nodes that accept a service, and of those the ones with
// the fewest members of its group.
func (m *Manager) shortlist(s *service, online cluster.NodeIDs) cluster.NodeIDs {
	allowed := filter(online, func(id cluster.NodeID) bool { return m.fit(s, id, online).allowed() })
	if len(allowed) == 0 {
		return allowed
	}
	compare := func(a, b cluster.NodeID) int { return cmp.Or(m.compareFitness(s, a, b), s.comparePeers(a, b)) }
	first := slices.MinFunc(allowed, compare)
	return filter(allowed, func(id cluster.NodeID) bool { return compare(id, first) == 0 })
}

// rater returns Manager.fit for a service that is about to be placed. The failover domain chooses
// among the shortlist, so its second node is the best while the first is full or unfit.
func (m *Manager) rater(s *service, online cluster.NodeIDs) func(cluster.NodeID) verdict {
	indifferent := s.group == nil && len(s.domain.nodes) == 0 || !m.constrained(s)
	if indifferent && all(online, func(id cluster.NodeID) bool { return m.fitness(s, id) == fit }) {
		return func(id cluster.NodeID) verdict { return m.fit(s, id, online) }
	}
	short := m.shortlist(s, online)
	return func(id cluster.NodeID) verdict {
		if short.Has(id) {
			return m.fit(s, id, short)
		}
		v := m.fit(s, id, online)
		switch {
		case !v.allowed():
		case m.compareFitness(s, id, short[0]) > 0:
			v.Score, v.Rule = good, whyNotReady
		default:
			v.Score, v.Rule = good, whyAntiAffinity
		}
		return v
	}
}

// whyFull explains the lack of room on the full node with the most free memory.
func (m *Manager) whyFull(s *service, full cluster.NodeIDs) reason.Reason {
	small := filter(full, func(id cluster.NodeID) bool { return m.noRoom(s, id) == whyNoMemory })
	switch {
	case len(small) > 0:
		return m.shortfall(s, slices.MaxFunc(small, func(a, b cluster.NodeID) int { return cmp.Compare(m.freeFor(s, a), m.freeFor(s, b)) }))
	case len(full) > 0 && s.group != nil:
		return reason.New(whyGroupEverywhere, s.group.name)
	}
	return reason.Reason{}
}

func (m *Manager) shortfall(s *service, id cluster.NodeID) reason.Reason {
	return reason.New(whyShortfall, s.Demand.Memory, m.nodeName(id), max(0, m.freeFor(s, id)))
}

// stuck returns why no other node has room for a service. It is empty if another node accepts
// the service, or if neither room nor a hung probe is the obstacle.
func (m *Manager) stuck(s *service) reason.Reason {
	others := m.eligible().Without(s.Owner)
	if full := m.fullNodes(s, others); len(full) > 0 && len(m.shortlist(s, others)) == 0 {
		return m.whyFull(s, full)
	}
	hung := filter(others, func(id cluster.NodeID) bool { return m.fit(s, id, others).Rule == whyNotReady })
	if len(hung) > 0 && len(m.shortlist(s, others)) == 0 {
		return m.whyUnfit(s, hung[0])
	}
	return reason.Reason{}
}

// awaitRoom lets a stopped service wait for the nodes that are full, if there are any.
func (m *Manager) awaitRoom(s *service, online cluster.NodeIDs) {
	waited := len(s.AwaitsRoom) > 0
	if s.AwaitsRoom = m.fullNodes(s, online); len(s.AwaitsRoom) == 0 || waited || s.Job != nil && s.Job.Retry {
		return
	}
	why := reason.New(whyAwaitsRoom, m.whyFull(s, s.AwaitsRoom))
	m.note(0, "warning", "cannot start %s: %s", s.name, why)
	if s.Job != nil {
		s.Job.addReason(why)
	} else {
		m.record(cluster.Entry{Service: s.name, What: string(start), Result: cluster.Failure, Reason: why.String()})
	}
}

// outOfNodes ends a job for which no node is left. The service waits for the untried nodes that are full.
func (m *Manager) outOfNodes(s *service) {
	m.awaitRoom(s, filter(m.eligible(), func(id cluster.NodeID) bool { return !s.Job.Tried.Has(id) }))
	if len(s.AwaitsRoom) > 0 {
		m.transition(s, cluster.Recovering) // an enable request stays in effect
	}
	m.giveUp(s, cluster.Failure)
}

// useFreedRoom starts the waiting services that fit now, in priority order. Nodes that a service
// did not wait for count as tried, so that a VM that fails to start is not retried forever.
func (m *Manager) useFreedRoom() {
	if !m.slotFreed || !m.constrains() {
		return
	}
	for _, s := range m.ranked {
		awaited := s.AwaitsRoom
		if len(awaited) == 0 || s.Job != nil || !slices.ContainsFunc(awaited, func(id cluster.NodeID) bool { return m.noRoom(s, id) == "" }) {
			continue
		}
		online := m.eligible()
		if m.consider(s, filter(online, awaited.Has)); s.Job != nil {
			s.Job.Tried = filter(online, func(id cluster.NodeID) bool { return !awaited.Has(id) })
		}
	}
}
