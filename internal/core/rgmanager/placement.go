package rgmanager

import (
	"cmp"
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Placement has two stages. Manager.fit filters and scores a node. leastLoaded then ranks the
// nodes for an automatic start, which needs the best score, and bestTarget ranks them for a
// move, which accepts any allowed node.

// blockers returns the nodes that keep a service from being started on id:
// they may run it and cannot be asked, or they may have a newer record of it.
func (m *Manager) blockers(s *service, id cluster.NodeID) cluster.NodeIDs {
	ids := m.possibleRivals()
	for _, n := range m.unreportedVoters(s) {
		ids = ids.With(n)
	}
	for _, n := range s.MayRun {
		if n != id && !m.answersFor(s, n) {
			ids = ids.With(n)
		}
	}
	return ids
}

// bestTarget chooses among candidates the node that suits a service best; of
// equals the least loaded, and of these the last. (The original
// shuffled.) It reports false when none may run it.
func (m *Manager) bestTarget(s *service, candidates, online cluster.NodeIDs) (cluster.NodeID, bool) {
	var target cluster.NodeID
	high, rate := illegal, m.rater(s, online)
	for _, id := range candidates {
		v := rate(id)
		preferred := target == 0 || cmp.Or(m.compareFitness(s, id, target), s.comparePeers(id, target), cmp.Compare(high, v.Score), m.compareLoad(s, id, target)) <= 0
		if v.allowed() && preferred {
			target, high = id, v.Score
		}
	}
	return target, target != 0
}

// candidates returns the nodes on which a stopped service would start automatically.
func (m *Manager) candidates(s *service, online cluster.NodeIDs) cluster.NodeIDs {
	if !m.startable(s) {
		return nil
	}
	rate := m.rater(s, online)
	return filter(online, func(id cluster.NodeID) bool {
		v := rate(id)
		return v.allowed() && v.Score == best
	})
}

// startable reports whether a service that does not run would start by itself, if a
// node suits it.
func (m *Manager) startable(s *service) bool {
	switch s.State {
	case cluster.Disabled, cluster.Failed, cluster.Recovering:
		return false
	}
	return !s.Frozen && !m.unwanted(s) && m.dependencyMet(s) && m.awaitsRemoval(s).IsZero()
}

// rival returns the first service because of which exclusive forbids another
// one on a node; empty: none does.
func (m *Manager) rival(s *service, id cluster.NodeID, taken func(*service, cluster.NodeID) bool) string {
	rivals := m.exclusive
	if s.conf.Exclusive > 0 {
		rivals = m.order
	}
	for _, o := range rivals {
		if o != s && (taken(o, id) || o.unlocated(id)) {
			return o.name
		}
	}
	return ""
}

// has reports whether the service runs on a node.
func (s *service) has(id cluster.NodeID) bool {
	return s.Owner == id && (s.State == cluster.Started || s.State == cluster.Starting)
}

// takes reports whether the service runs on a node, or is about to.
func (s *service) takes(id cluster.NodeID) bool { return s.has(id) || s.headedFor(id) }

// unlocated reports whether the service counts as stopped and may run on a node all the
// same: it has not been looked for since the node said so.
func (s *service) unlocated(id cluster.NodeID) bool {
	return (s.State == cluster.Stopped || s.State == cluster.Uninitialized) && s.MayRun.Has(id)
}

// headedFor reports whether the service is about to be started on a node, or on its
// way there.
func (s *service) headedFor(id cluster.NodeID) bool {
	j := s.Job
	if j == nil {
		return false
	}
	switch j.Phase {
	case finding:
		return j.Node == id && j.Kind != look
	case migrating, settling:
		return j.Target == id
	}
	return false
}

// startNode chooses where to start a service among nodes that suit it equally; 0: it waits for a
// slot. A constrained service claims its room at once, so that no later service can take it.
func (m *Manager) startNode(s *service, ids cluster.NodeIDs) cluster.NodeID {
	if !m.constrained(s) {
		return m.leastLoaded(ids)
	}
	return slices.MinFunc(ids, func(a, b cluster.NodeID) int { return m.compareLoad(s, a, b) })
}

// leastLoaded chooses where to start a service among nodes that suit it equally: of
// those with a slot one with the fewest services, and of these the first; 0: it
// waits. A free node is passed over if it already has so many more services than a
// busy one (max_starts) that waiting gives the better balance.
func (m *Manager) leastLoaded(ids cluster.NodeIDs) cluster.NodeID {
	var chosen, least cluster.NodeID
	for _, id := range ids {
		if least == 0 || m.serviceCount(id) < m.serviceCount(least) {
			least = id
		}
		if m.hasSlot(startSlot, id) && (chosen == 0 || m.serviceCount(id) < m.serviceCount(chosen)) {
			chosen = id
		}
	}
	if chosen != 0 && m.serviceCount(chosen)-m.serviceCount(least) >= m.conf.Limits.Starts {
		return 0
	}
	return chosen
}

// noneFree reports whether leastLoaded would have the service wait: none of the
// willing nodes can start it now.
func (m *Manager) noneFree(ids, willing cluster.NodeIDs) bool {
	left := filter(ids, willing.Has)
	return len(left) > 0 && m.leastLoaded(left) == 0
}

// serviceCount is how many services a node has, or is about to get: of nodes that
// suit a service equally, one with the fewest gets it.
func (m *Manager) serviceCount(id cluster.NodeID) int {
	if m.placed == nil {
		m.placed = map[cluster.NodeID]int{}
		if m.agenda != nil {
			maps.Copy(m.placed, m.agenda.resting)
		}
		var low [64]int // this runs for most events, and a map is much slower for the usual IDs
		for _, s := range m.awake() {
			if at := s.location(); int(at) < len(low) {
				low[at]++
			} else {
				m.placed[at]++
			}
		}
		for at, n := range low {
			if n > 0 {
				m.placed[cluster.NodeID(at)] += n
			}
		}
	}
	return m.placed[id]
}

// location is the node that the service is on, or will be when all goes well; 0:
// none, or it is not known yet.
func (s *service) location() cluster.NodeID {
	j := s.Job
	if j == nil || j.Kind == look {
		return s.Owner
	}
	phase := j.Phase
	if phase == queued {
		phase = j.Then
	}
	switch {
	case phase == finding, phase == starting:
		return j.Node
	case j.Kind == migrate, j.Kind == relocate && j.Target != 0:
		return j.Target
	}
	return s.Owner
}
