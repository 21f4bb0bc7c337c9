package readiness

import (
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// AllowedNodes returns the nodes on which a service in a failover domain may run: the
// members of a restricted domain, otherwise all nodes.
func AllowedNodes(c *conf.Config, domain string) []cluster.NodeID {
	at := slices.IndexFunc(c.Domains, func(d conf.FailoverDomain) bool { return domain != "" && strings.EqualFold(d.Name, domain) })
	restricted := at >= 0 && c.Domains[at].Restricted
	var nodes []cluster.NodeID
	for _, n := range c.Nodes {
		if !restricted || slices.ContainsFunc(c.Domains[at].Members, func(m conf.DomainMember) bool { return m.Node == n.Name }) {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// ServicesOf returns the VMs and <service>s that may run on a node.
func ServicesOf(c *conf.Config, node cluster.NodeID) (all []conf.Service) {
	for _, svc := range c.Services {
		if (svc.VM != nil || svc.Children) && slices.Contains(AllowedNodes(c, svc.Domain), node) {
			all = append(all, svc)
		}
	}
	return all
}

// VMsOf returns the VMs that may run on a node.
func VMsOf(c *conf.Config, node cluster.NodeID) []conf.Service {
	return slices.DeleteFunc(ServicesOf(c, node), func(svc conf.Service) bool { return svc.VM == nil })
}
