package rgmanager

import (
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// group is an anti-affinity group.
type group struct {
	name    string
	strict  bool
	members []*service
}

// indexGroups links the services to their anti-affinity groups.
func (m *Manager) indexGroups() {
	byName := map[string]*group{}
	m.groups = nil
	for _, s := range m.order {
		rule := s.conf.AntiAffinity
		if s.group = nil; rule.Group == "" || s.removed {
			continue
		}
		if byName[rule.Group] == nil {
			byName[rule.Group] = &group{name: rule.Group}
			m.groups = append(m.groups, byName[rule.Group])
		}
		s.group = byName[rule.Group]
		s.group.members, s.group.strict = append(s.group.members, s), s.group.strict || rule.Strict
	}
}

// peersOn returns the other members of the service's anti-affinity group that are on a node or are moving
// to it. For a strict group, it also returns members that are leaving the node or may be running there.
func (s *service) peersOn(id cluster.NodeID) (names []string) {
	if s.group == nil {
		return nil
	}
	for _, o := range s.group.members {
		there := o.location() == id || s.group.strict && o.footprint().Has(id)
		if o != s && there {
			names = append(names, o.name)
		}
	}
	return names
}

// comparePeers orders two nodes for a service. The node with fewer other members of the service's
// anti-affinity group sorts first.
func (s *service) comparePeers(a, b cluster.NodeID) int { return len(s.peersOn(a)) - len(s.peersOn(b)) }

// violations lists the started services that share a node with another member of their group.
func (m *Manager) violations() (list []cluster.Violation) {
	for _, g := range m.groups {
		byNode := map[cluster.NodeID][]string{}
		for _, s := range g.members {
			if s.State == cluster.Started {
				byNode[s.Owner] = append(byNode[s.Owner], s.name)
			}
		}
		for _, id := range slices.Sorted(maps.Keys(byNode)) {
			if len(byNode[id]) > 1 {
				list = append(list, cluster.Violation{Group: g.name, Node: id, Services: byNode[id]})
			}
		}
	}
	return list
}
