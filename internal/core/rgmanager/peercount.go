package rgmanager

import "fangnetz/internal/model/cluster"

// An anti-affinity group can have thousands of members, so placement does not read them all for each VM. The
// counts of a group are valid only while the manager knows which services can have changed: the awake ones of
// the agenda, or the one that Manager.placeEach is visiting.

// peers returns service.countPeers, from the counts of the group where possible.
func (m *Manager) peers(s *service, id cluster.NodeID) int {
	g := s.group
	if g == nil {
		return 0
	}
	// Outside placeEach, the counts must be updated from the awake list, which can be longer than the group.
	useCounts := m.placing != nil || m.activeSet != nil && len(m.activeSet.active) < len(g.members)
	if !useCounts || m.uncached {
		return s.countPeers(id)
	}
	switch {
	case g.counts == nil:
		g.counts, g.counted = map[cluster.NodeID]int{}, make(map[*service]cluster.NodeIDs, len(g.members))
		for _, o := range g.members {
			o.recountPeer()
		}
	case m.placing != nil:
		if m.placing != s {
			m.placing.recountPeer()
		}
	default:
		for _, o := range m.activeSet.active {
			if o.group == g {
				o.recountPeer()
			}
		}
	}
	if g.counted[s].Has(id) {
		return g.counts[id] - 1
	}
	return g.counts[id]
}

// recountPeer updates the counts of the service's group, if it has any.
func (s *service) recountPeer() {
	g := s.group
	if g == nil || g.counts == nil {
		return
	}
	var now cluster.NodeIDs
	if g.strict {
		now = s.footprint()
	}
	before, at := g.counted[s], s.location()
	if unchanged := !g.strict && len(before) == 1 && before[0] == at; unchanged {
		return
	}
	for _, id := range before {
		g.counts[id]--
	}
	g.counted[s] = now.With(at)
	for _, id := range g.counted[s] {
		g.counts[id]++
	}
}

// forgetPeers discards the counts of all groups.
func (m *Manager) forgetPeers() {
	for _, g := range m.groups {
		g.counts, g.counted = nil, nil
	}
}

// placeEach calls `place` for each service of a list, at a cost that does not depend on the size of its
// anti-affinity group. The function must not change the place of any other service.
func (m *Manager) placeEach(list []*service, place func(*service)) {
	if len(list) == 0 {
		return
	}
	if m.activeSet == nil {
		m.forgetPeers()
	} else {
		for _, s := range m.activeSet.active {
			s.recountPeer()
		}
	}
	for _, s := range list {
		m.placing = s
		place(s)
		s.recountPeer()
	}
	m.placing = nil
}
