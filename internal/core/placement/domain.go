package placement

import (
	"strings"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Score rates a node for a service.
type Score int

// The scores, from the worst to the best.
const (
	Illegal Score = iota // unavailable, or outside a restricted failover domain
	Good                 // outside the domain, while a domain member is available
	Better               // in the domain, but another member is preferred
	Best
)

func (s Score) String() string { return [...]string{"illegal", "good", "better", "best"}[s] }

// Domain is a failover domain with its node names resolved. The zero value allows all nodes.
type Domain struct {
	conf.FailoverDomain
	nodes []domainNode
}

// domainNode is a node that a failover domain lists. `member` is false if the listed name differs in case
// from the node's name. As in RHCS, such a node counts as an available domain member when other nodes are
// scored, but is itself scored as outside the domain.
type domainNode struct {
	id       cluster.NodeID
	priority int
	member   bool
}

// ResolveDomain looks up a failover domain by name. For an unknown name, it returns a Domain that allows all
// nodes.
func ResolveDomain(c *conf.Config, name string) *Domain {
	found, _ := c.Domain(name)
	d := &Domain{FailoverDomain: found}
	for _, member := range d.Members {
		for _, n := range c.Nodes {
			if strings.EqualFold(n.Name, member.Node) {
				d.nodes = append(d.nodes, domainNode{n.ID, member.Priority, n.Name == member.Node})
			}
		}
	}
	return d
}

// Score rates one of the online nodes for a service of this domain, and returns the rule that
// has lowered the score, if any. owner is the node that runs the service, or 0.
func (d *Domain) Score(id, owner cluster.NodeID, online cluster.NodeIDs) (Score, reason.Code) {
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
		return Illegal, Restricted
	case self == nil && first != nil:
		return Good, OutsideDomain
	case self == nil, d.NoFailback && owner == id:
		return Best, ""
	case d.NoFailback && online.Has(owner):
		return Better, NoFailback
	case d.Ordered && first.priority < self.priority:
		return Better, LowerPriority
	}
	return Best, ""
}
