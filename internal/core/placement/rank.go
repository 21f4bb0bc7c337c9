package placement

import (
	"cmp"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Facts provides the node data that is needed to place one service. Most values require a scan of all
// services, so they are computed on demand.
type Facts interface {
	Loads
	Node(cluster.NodeID) Node
	// Fitness rates a node by its worst health problem. It equals Node.Fitness, but does not compute the
	// other fields of Node.
	Fitness(cluster.NodeID) Fitness
	// Peers counts the other members of the service's anti-affinity group on a node.
	Peers(cluster.NodeID) int
	// Memory returns the memory utilization that a node would have with the service added. Unless placement
	// by free memory is on, it returns 0 for a node that has room.
	Memory(cluster.NodeID) int64
}

// Loads provides the node data that does not depend on the service being placed.
type Loads interface {
	// Services counts the services that a node has or is about to get.
	Services(cluster.NodeID) int
	// CanStart reports whether a node is below its limit of concurrent starts.
	CanStart(cluster.NodeID) bool
}

// compareSuitability orders two nodes: the one with the better Fitness first, then the one with fewer members
// of the service's anti-affinity group.
func compareSuitability(f Facts, a, b cluster.NodeID) int {
	return cmp.Or(cmp.Compare(f.Fitness(a), f.Fitness(b)), cmp.Compare(f.Peers(a), f.Peers(b)))
}

// compareLoad orders two nodes: the one with the lower memory utilization first, then the one with fewer
// services.
func compareLoad(f Facts, a, b cluster.NodeID) int {
	if order := cmp.Compare(f.Memory(a), f.Memory(b)); order != 0 {
		return order
	}
	return cmp.Compare(f.Services(a), f.Services(b))
}

// Shortlist returns the most suitable of the nodes that accept a service. It keeps the nodes with the best
// Fitness, and among those the nodes with the fewest members of the service's anti-affinity group.
func Shortlist(s Service, f Facts, online cluster.NodeIDs) cluster.NodeIDs {
	allowed := slices.DeleteFunc(slices.Clone(online), func(id cluster.NodeID) bool { return !Fit(s, f.Node(id), online).Allowed() })
	if len(allowed) == 0 {
		return allowed
	}
	first := slices.MinFunc(allowed, func(a, b cluster.NodeID) int { return compareSuitability(f, a, b) })
	return slices.DeleteFunc(allowed, func(id cluster.NodeID) bool { return compareSuitability(f, id, first) != 0 })
}

// Rate returns a function that rates a node, like Fit, for a service that is about to be placed. The failover
// domain is applied to the nodes of Shortlist only. The domain's second choice therefore gets the score Best
// while its first choice is full or unhealthy.
func Rate(s Service, f Facts, online cluster.NodeIDs) func(cluster.NodeID) Verdict {
	indifferent := !s.Constrained || !s.Grouped && len(s.Domain.nodes) == 0
	if indifferent && !slices.ContainsFunc(online, func(id cluster.NodeID) bool { return f.Fitness(id) != Healthy }) {
		return func(id cluster.NodeID) Verdict { return Fit(s, f.Node(id), online) }
	}
	short := Shortlist(s, f, online)
	return func(id cluster.NodeID) Verdict {
		if short.Has(id) {
			return Fit(s, f.Node(id), short)
		}
		v := Fit(s, f.Node(id), online)
		switch {
		case !v.Allowed():
		case f.Fitness(id) > f.Fitness(short[0]):
			v.Score, v.Rule = Good, NotReady
		default:
			v.Score, v.Rule = Good, AntiAffinity
		}
		return v
	}
}

// Move chooses the target of a move among candidates, or returns 0 if none is allowed. It ranks them by
// fitness, number of anti-affinity peers, score and load, in that order. Among equal nodes it takes the last
// one; RHCS chose at random.
func Move(s Service, f Facts, candidates, online cluster.NodeIDs) cluster.NodeID {
	var target Verdict
	rate := Rate(s, f, online)
	for _, id := range candidates {
		v := rate(id)
		preferred := target.Node == 0 ||
			cmp.Or(compareSuitability(f, id, target.Node), cmp.Compare(target.Score, v.Score), compareLoad(f, id, target.Node)) <= 0
		if v.Allowed() && preferred {
			target = v
		}
	}
	return target.Node
}

// WithRoom returns the nodes whose memory is no reason to avoid them, or all nodes if there is no such node.
func WithRoom(f Facts, ids cluster.NodeIDs) cluster.NodeIDs {
	roomy := slices.DeleteFunc(slices.Clone(ids), func(id cluster.NodeID) bool { return f.Memory(id) > 0 })
	if len(roomy) == 0 {
		return ids
	}
	return roomy
}

// Start chooses where to start a service among the nodes of WithRoom, or returns 0 if the service must wait
// for running starts to finish. A service that is subject to memory placement or anti-affinity always gets a
// node at once, so that no later service can take the memory that it needs, or the last node without a member
// of its anti-affinity group. So does a VM that fits nowhere. maxStarts is the limit of concurrent starts on a node.
func Start(s Service, f Facts, ids cluster.NodeIDs, maxStarts int) cluster.NodeID {
	fitsNowhere := len(ids) > 0 && f.Memory(ids[0]) > 0
	if !s.Constrained && !fitsNowhere {
		return LeastLoaded(f, ids, maxStarts)
	}
	return slices.MinFunc(ids, func(a, b cluster.NodeID) int { return compareLoad(f, a, b) })
}

// LeastLoaded returns the first node with the fewest services among those that are below their limit of
// concurrent starts, or 0 if there is none. It also returns 0 if that node has at least maxStarts more
// services than a node that is at its limit. Waiting for the latter node then gives a better balance.
func LeastLoaded(l Loads, ids cluster.NodeIDs, maxStarts int) cluster.NodeID {
	var chosen, least cluster.NodeID
	for _, id := range ids {
		if least == 0 || l.Services(id) < l.Services(least) {
			least = id
		}
		if l.CanStart(id) && (chosen == 0 || l.Services(id) < l.Services(chosen)) {
			chosen = id
		}
	}
	if chosen != 0 && l.Services(chosen)-l.Services(least) >= maxStarts {
		return 0
	}
	return chosen
}
