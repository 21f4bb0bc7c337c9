package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// A bridge without an uplink port is either isolated on purpose, or has lost its port, for example because an upgrade
// has renamed the network card. Only the other nodes show which.

// WithPortless returns the report that a node multicasts. It has those entries of h.Portless as problems that are not
// isolated on purpose.
func (m *Manager) WithPortless(id cluster.NodeID, h cluster.NodeHealth) cluster.NodeHealth {
	portless := h.Portless
	h.Portless = nil
	for _, p := range portless {
		link := p.Need.Name
		if !m.anyNode(func(n *node) bool { return n.wires(link) || n.reportedPortless(link) != nil }) {
			continue // a bridge that was always isolated needs no look at each VM
		}
		unwired := slices.Contains(h.Unwired, link)
		p.Services = filter(p.Services, func(name string) bool { return m.expectsUplink(name, id, link, unwired) })
		if len(p.Services) > 0 {
			h.Problems = append(slices.Clip(h.Problems), p)
		}
	}
	return h
}

// expectsUplink reports whether a link of a VM should have an uplink on node id. `unwired` is set if it had one there.
//
// Another node's uplink shows that. The finding outlasts that uplink if its node is absent or has rebooted, because
// one upgrade can take the port from each host in turn. It ends when all nodes are present and lack the port, and one
// has lost it while running, as when an administrator isolates the bridge.
func (m *Manager) expectsUplink(name string, id cluster.NodeID, link string, unwired bool) bool {
	s := m.Services[name]
	if s == nil {
		return false
	}
	expected, isolated, absent := false, unwired, false
	for _, other := range m.allowedNodes(s) {
		n := m.node(other)
		if p := n.reportedPortless(link); p != nil && p.Affects(name) {
			expected = true
		}
		if other == id {
			continue
		}
		if n.wires(link) {
			return true
		}
		isolated = isolated || slices.Contains(n.Health.Unwired, link)
		absent = absent || !n.hasReported()
	}
	return expected && (absent || !isolated)
}

func (n *node) wires(link string) bool { return slices.Contains(n.Health.Wired, link) }

// reportedPortless returns the problem with which a node has reported that a link lacks its uplink, or nil.
func (n *node) reportedPortless(link string) *cluster.Problem {
	i := slices.IndexFunc(n.Health.Problems, func(p cluster.Problem) bool {
		return p.IsPortless() && p.Need.Name == link
	})
	if i < 0 {
		return nil
	}
	return &n.Health.Problems[i]
}

// LosesUplink reports whether a report of a node shows a lost uplink of a service that may run there.
func (m *Manager) LosesUplink(id cluster.NodeID, h cluster.NodeHealth) bool {
	return slices.ContainsFunc(h.Problems, func(p cluster.Problem) bool {
		return isLostUplink(&p) && slices.ContainsFunc(m.mayRunOn(id), p.Affects)
	})
}

// restartsWithoutUplink reports whether a VM that cannot migrate now would be shut down, and then start on a node that
// lacks one of its uplinks.
func (m *Manager) restartsWithoutUplink(s *service) bool {
	owner := m.node(s.Owner)
	connected := func(id cluster.NodeID) bool {
		return m.startObstacle(s, id) == "" && !m.hasProblem(s, id, isLostUplink)
	}
	others := filter(m.eligible().Without(s.Owner), connected)
	_, better := m.bestTarget(s, others, others)
	return (owner.leaves() || owner.PendingEviction != nil) && !better
}
