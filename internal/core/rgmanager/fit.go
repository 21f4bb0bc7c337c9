package rgmanager

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// score rates a node for a service (rgmanager, "Failover domains and choice of node").
type score int

const (
	illegal score = iota // unavailable, or outside a restricted failover domain
	good                 // outside the domain, while a domain member is available
	better               // in the domain, but another member is preferred
	best
)

func (s score) String() string { return [...]string{"illegal", "good", "better", "best"}[s] }

// verdict says whether a service may run on a node, and why.
type verdict struct {
	Node  cluster.NodeID
	Score score
	Rival string      // the service that excludes this one from the node; empty: none
	Full  bool        // only a lack of room rejects the node
	Rule  reason.Code // the first rule that rejects or demotes the node; empty: none
}

func (v verdict) allowed() bool { return v.Score != illegal && v.Rival == "" }

// fit applies all placement rules to one node: node state, exclusive services, failover
// domain, hung probes, room. online are the nodes that the caller chooses from, usually Manager.eligible.
func (m *Manager) fit(s *service, id cluster.NodeID, online cluster.NodeIDs) verdict {
	return m.fitBeside(s, id, online, (*service).takes)
}

// fitBeside is fit for a caller that says which services occupy a node for the exclusive rule.
func (m *Manager) fitBeside(s *service, id cluster.NodeID, online cluster.NodeIDs, occupies func(*service, cluster.NodeID) bool) verdict {
	v := verdict{Node: id, Rival: m.rival(s, id, occupies)}
	if online.Has(id) {
		v.Score, v.Rule = s.domain.score(id, s.Owner, online)
	}
	if v.Rival != "" {
		v.Rule = whyExclusive
	}
	if v.allowed() && m.awaitsLibvirt(s, id) {
		v.Score, v.Rule = illegal, whyNoLibvirt
	}
	if v.allowed() && m.fitness(s, id) == hanging {
		v.Score, v.Rule = illegal, whyNotReady
	}
	if rule := m.noRoom(s, id); rule != "" && v.allowed() {
		v.Score, v.Rule, v.Full = illegal, rule, true
	}
	v.Rule = cmp.Or(m.unavailable(id), v.Rule)
	return v
}

// unavailable returns why a node accepts no services; empty if it accepts them.
func (m *Manager) unavailable(id cluster.NodeID) reason.Code {
	switch n := m.node(id); {
	case n.victim():
		return whyBeingFenced
	case !n.takesPart():
		return whyOffline
	case n.leaves():
		return whyLeaving
	case m.Stopping:
		return whyClusterStopping
	case n.Condemned != nil:
		return whyCondemned
	case n.Drained:
		return whyDrained
	case !n.answers():
		return whyNotProbed
	case n.cutOff():
		return whyFabricFenced
	case m.keptOut(id):
		return whyNotUnfenced
	case n.storageBlocks():
		return whyStorageNotReady
	}
	return ""
}

// eligible returns the nodes that accept services, sorted.
func (m *Manager) eligible() cluster.NodeIDs {
	return filter(m.nodeIDs(), func(id cluster.NodeID) bool { return m.unavailable(id) == "" })
}

// domain is a failover domain with its node names resolved. The zero value allows all nodes.
type domain struct {
	conf.FailoverDomain
	nodes []domainNode
}

// domainNode is a node that a domain names. As in RHCS, a name that differs in case counts
// as an available member when other nodes are scored, but does not make the node a member.
type domainNode struct {
	id       cluster.NodeID
	priority int
	member   bool
}

// resolveDomain looks up a failover domain by name.
func resolveDomain(c *conf.Config, name string) *domain {
	i := slices.IndexFunc(c.Domains, func(d conf.FailoverDomain) bool { return strings.EqualFold(d.Name, name) })
	if name == "" || i < 0 {
		return &domain{}
	}
	d := &domain{FailoverDomain: c.Domains[i]}
	for _, member := range d.Members {
		for _, n := range c.Nodes {
			if strings.EqualFold(n.Name, member.Node) {
				d.nodes = append(d.nodes, domainNode{n.ID, member.Priority, n.Name == member.Node})
			}
		}
	}
	return d
}

// score rates an available node for a service of this domain that owner runs (0: no node).
func (d *domain) score(id, owner cluster.NodeID, online cluster.NodeIDs) (score, reason.Code) {
	var self, first *domainNode
	for i, n := range d.nodes {
		if n.id == id && n.member {
			self = &d.nodes[i]
		}
		if online.Has(n.id) && (first == nil || n.priority < first.priority) {
			first = &d.nodes[i]
		}
	}
	switch {
	case self == nil && d.Restricted:
		return illegal, whyRestricted
	case self == nil && first != nil:
		return good, whyOutsideDomain
	case self == nil, d.NoFailback && owner == id:
		return best, ""
	case d.NoFailback && online.Has(owner):
		return better, whyNoFailback
	case d.Ordered && first.priority < self.priority:
		return better, whyLowerPriority
	}
	return best, ""
}
