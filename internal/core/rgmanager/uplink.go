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
		isolated := !m.anyNode(func(n *node) bool { return n.wires(p.Need.Name) }) && m.reportedPortless(id, p.Need.Name) == nil
		if isolated {
			continue // the usual case needs no look at each VM
		}
		p.Services = filter(p.Services, func(name string) bool { return m.expectsUplink(name, id, p.Need.Name) })
		if len(p.Services) > 0 {
			h.Problems = append(slices.Clip(h.Problems), p)
		}
	}
	return h
}

// expectsUplink reports whether a link of a VM has an uplink on another node that may run the VM. An earlier result
// stands while such a node is absent.
func (m *Manager) expectsUplink(name string, id cluster.NodeID, link string) bool {
	s := m.Services[name]
	if s == nil || m.protocol < featurePortless {
		return false
	}
	reported := m.reportedPortless(id, link)
	stands := reported != nil && reported.Affects(name)
	return slices.ContainsFunc(m.allowedNodes(s).Without(id), func(other cluster.NodeID) bool {
		return m.node(other).wires(link) || stands && !m.node(other).hasReported()
	})
}

func (n *node) wires(link string) bool { return slices.Contains(n.Health.Wired, link) }

// reportedPortless returns the problem with which a node has reported that a link lacks its uplink, or nil.
func (m *Manager) reportedPortless(id cluster.NodeID, link string) *cluster.Problem {
	want := cluster.PortlessProblem(link)
	for _, p := range m.node(id).Health.Problems {
		if p.Need == want.Need && p.Text == want.Text {
			return &p
		}
	}
	return nil
}
