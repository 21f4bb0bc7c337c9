package sim

import (
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// eligible reports whether cluster.conf lets a service start on a node now. It is a naive model of
// placement that reads the configuration and the hosts, and never asks the manager.
func (s *Sim) eligible(c *conf.Config, svc *conf.Service, id cluster.NodeID) bool {
	if d := domainOf(c, svc); d != nil && d.Restricted && !lists(c, d, id) {
		return false
	}
	return !slices.ContainsFunc(append(s.host(id).Names(), s.endedWhileFrozen(id)...), func(name string) bool {
		other := c.Service(name)
		return other != nil && name != svc.FullName() && (svc.Exclusive > 0 || other.Exclusive > 0)
	})
}

// endedWhileFrozen returns the services that have ended on a node during a freeze that still holds. They keep their
// place, because the administrator may start them again.
func (s *Sim) endedWhileFrozen(id cluster.NodeID) (names []string) {
	for _, w := range s.requests.ordered {
		frozenHere := w.verb == cluster.Freeze && w.mayHold() && s.requests.lastRun[w.service] == id
		if frozenHere && s.requests.runs[location{w.service, id}].last >= w.orderedAt {
			names = append(names, w.service)
		}
	}
	return names
}

// eligibleNodes returns those of the given nodes on which a service may start now.
func (s *Sim) eligibleNodes(c *conf.Config, svc *conf.Service, nodes cluster.NodeIDs) cluster.NodeIDs {
	return slices.DeleteFunc(slices.Clone(nodes), func(id cluster.NodeID) bool { return !s.eligible(c, svc, id) })
}

// anyNodeCouldRun reports whether some host that still exists is eligible for a service.
func (s *Sim) anyNodeCouldRun(c *conf.Config, svc *conf.Service) bool {
	return slices.ContainsFunc(s.listed(), func(h *host) bool { return s.eligible(c, svc, h.ID) })
}
