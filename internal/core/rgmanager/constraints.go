package rgmanager

import (
	"cmp"
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A node has no room for a service if it lacks the memory, or if it runs another member of a strict
// anti-affinity group. Unlike the other placement rules, room can change whenever any service stops or
// moves. A service without room therefore waits, and is reconsidered at those times.

// constrains reports whether cluster.conf uses memory placement or anti-affinity.
func (m *Manager) constrains() bool { return m.byMemory() || len(m.groups) > 0 }

// constrained reports whether memory placement or anti-affinity applies to a service.
func (m *Manager) constrained(s *service) bool { return m.byMemory() || s.group != nil }

// lacksCapacity returns why a node has no room for a service, or "" if it has room.
func (m *Manager) lacksCapacity(s *service, id cluster.NodeID) reason.Code {
	switch {
	case !m.constrained(s) || s.keepsNode(id):
		return ""
	case s.group != nil && s.group.strict && m.peers(s, id) > 0:
		return placement.AntiAffinity
	case m.byMemory() && m.lacksMemory(s, id):
		return placement.NoMemory
	}
	return ""
}

// fullNodes returns the nodes that reject a service only because of memory or strict anti-affinity.
func (m *Manager) fullNodes(s *service, online cluster.NodeIDs) cluster.NodeIDs {
	if !m.constrained(s) {
		return nil
	}
	return filter(online, func(id cluster.NodeID) bool { return m.fit(s, id, online).Full })
}

// whyFull explains why a service fits on none of the given nodes. If any of them lack memory, it describes
// the one with the most free memory. Otherwise it names the service's anti-affinity group.
func (m *Manager) whyFull(s *service, full cluster.NodeIDs) reason.Reason {
	small := filter(full, func(id cluster.NodeID) bool { return m.lacksCapacity(s, id) == placement.NoMemory })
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

// stuck returns why no other node has room for a service. It returns the zero Reason if another node
// accepts the service, or if the obstacle is neither lack of room nor a hung probe.
func (m *Manager) stuck(s *service) reason.Reason {
	others := m.eligible().Without(s.Owner)
	if len(placement.Shortlist(m.toPlace(s), facts{loads{m}, s}, others)) > 0 {
		return reason.Reason{}
	}
	if full := m.fullNodes(s, others); len(full) > 0 {
		return m.whyFull(s, full)
	}
	hung := filter(others, func(id cluster.NodeID) bool { return m.fit(s, id, others).Rule == placement.NotReady })
	if len(hung) > 0 {
		return m.whyUnfit(s, hung[0])
	}
	return reason.Reason{}
}

func (s *service) awaitsCapacity() bool { return len(s.AwaitsCapacity) > 0 }

// awaitCapacity records in AwaitsCapacity the nodes that reject a stopped service only because of memory or strict
// anti-affinity. It logs a warning when the service begins to wait for those nodes.
func (m *Manager) awaitCapacity(s *service, online cluster.NodeIDs) {
	waited := s.awaitsCapacity()
	m.markActive(s)
	if s.AwaitsCapacity = m.fullNodes(s, online); !s.awaitsCapacity() || waited {
		return
	}
	if at, listed := slices.BinarySearchFunc(m.awaitingCapacity, s, m.compareRank); !listed {
		m.awaitingCapacity = slices.Insert(m.awaitingCapacity, at, s)
	}
	if s.Job != nil && s.Job.Retry {
		return
	}
	why := reason.New(whyAwaitsCapacity, m.whyFull(s, s.AwaitsCapacity))
	m.note(0, "warning", "cannot start %s: %s", s.name, why)
	if s.Job != nil {
		s.Job.addReason(why)
	} else {
		m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryStart, Result: cluster.Failure}, why)
	}
}

// outOfNodes fails a job that has no node left to try. The service then waits for the untried nodes that
// reject it only because of memory or strict anti-affinity.
func (m *Manager) outOfNodes(s *service) {
	m.awaitCapacity(s, filter(m.eligible(), func(id cluster.NodeID) bool { return !s.Job.Tried.Has(id) }))
	if len(s.AwaitsCapacity) > 0 {
		// This transition marks the service as enabled, so that an enable request stays in effect.
		m.transition(s, cluster.Recovering)
	}
	m.giveUp(s, cluster.Failure)
}

// useFreedCapacity starts, in priority order, the services that lack of memory or strict anti-affinity had
// blocked and that fit on a node again. Each start may use only the nodes in the service's AwaitsCapacity. The
// other nodes are marked as tried, because the service may already have failed to start there and would
// otherwise be retried there forever.
func (m *Manager) useFreedCapacity() {
	if !m.slotFreed || !m.constrains() {
		return
	}
	m.awaitingCapacity = slices.DeleteFunc(m.awaitingCapacity, func(s *service) bool { return !s.awaitsCapacity() })
	var known capacityCheck
	for _, s := range m.awaitingCapacity {
		awaited := s.AwaitsCapacity
		if s.Job != nil || !slices.ContainsFunc(m.worthChecking(s, &known), func(id cluster.NodeID) bool { return m.lacksCapacity(s, id) == "" }) {
			continue
		}
		known = capacityCheck{}
		online := m.eligible()
		if m.consider(s, filter(online, awaited.Has)); s.Job != nil {
			s.Job.Tried = filter(online, func(id cluster.NodeID) bool { return !awaited.Has(id) })
		}
	}
}

// capacityCheck remembers which of the awaited nodes have an amount of memory free.
type capacityCheck struct {
	size            cluster.Size
	awaited, enough cluster.NodeIDs
}

// worthChecking returns the nodes that a waiting service awaits, without some that lack the memory for it.
// Consecutive services usually have the same size and await the same nodes, so they share one check. It does not
// compute Manager.ledger, because the later decisions of a step depend on when that happens.
func (m *Manager) worthChecking(s *service, known *capacityCheck) cluster.NodeIDs {
	holdsMemory := s.Owner != 0 || len(s.booked) > 0
	if !m.byMemory() || m.ledger == nil || holdsMemory || m.uncached {
		return s.AwaitsCapacity
	}
	if known.size != s.Demand.Size || !slices.Equal(known.awaited, s.AwaitsCapacity) {
		enough := filter(s.AwaitsCapacity, func(id cluster.NodeID) bool { return !m.lacksMemory(s, id) })
		*known = capacityCheck{s.Demand.Size, s.AwaitsCapacity, enough}
	}
	return known.enough
}
