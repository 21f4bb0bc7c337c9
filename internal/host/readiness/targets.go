package readiness

import (
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// ServicesOf returns the VMs and <service>s that may run on a node.
func ServicesOf(c *conf.Config, node cluster.NodeID) (all []conf.Service) {
	for _, svc := range c.Services {
		if (svc.VM != nil || svc.Children) && slices.Contains(c.AllowedNodes(svc.Domain), node) {
			all = append(all, svc)
		}
	}
	return all
}

// VMsOf returns the VMs that may run on a node.
func VMsOf(c *conf.Config, node cluster.NodeID) []conf.Service {
	return slices.DeleteFunc(ServicesOf(c, node), func(svc conf.Service) bool { return svc.VM == nil })
}
