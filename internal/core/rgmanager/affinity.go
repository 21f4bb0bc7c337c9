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
	// counts caches the number of members on each node, and `counted` the nodes on which each member is
	// counted. Both are nil until Manager.peers needs them.
	counts  map[cluster.NodeID]int
	counted map[*service]cluster.NodeIDs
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

// meets reports whether o is another member of the service's anti-affinity group that is on a node or is moving
// to it. For a strict group, a member that is leaving the node or may be running there counts too.
func (s *service) meets(o *service, id cluster.NodeID) bool {
	return o != s && (o.location() == id || s.group.strict && o.footprint().Has(id))
}

// countPeers counts the members of its group that a service meets on a node.
func (s *service) countPeers(id cluster.NodeID) (n int) {
	for _, o := range s.group.members {
		if s.meets(o, id) {
			n++
		}
	}
	return n
}

// namePeers lists those members, for a message.
func (m *Manager) namePeers(s *service, id cluster.NodeID) string {
	const needed = 8 // cluster.Abbreviate shows fewer names, and only counts the rest
	names, found := make([]string, m.peers(s, id)), 0
	for _, o := range s.group.members {
		if found == min(len(names), needed) {
			break
		}
		if s.meets(o, id) {
			names[found] = o.name
			found++
		}
	}
	return cluster.Abbreviate(names)
}

// comparePeers orders two nodes for a service. The node with fewer other members of the service's
// anti-affinity group sorts first.
func (m *Manager) comparePeers(s *service, a, b cluster.NodeID) int {
	return m.peers(s, a) - m.peers(s, b)
}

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
