package resource

import "slices"

// Order selects the order in which the children of a resource in the resource tree are visited
// (docs/dev/rhcs/services.md, "Order").
type Order int

const (
	Up      Order = iota // the order for start and status
	Down                 // the order for stop
	Partial              // the order that RHCS used when an update started or stopped only some resources
)

const maxLevel = 100

// Ordered returns the children in the given order. Children whose type has a start or stop level in the
// metadata of p's type are sorted by level. The other children come after them for Up, and before them for
// Down. A type that has a level for only one direction is omitted in the other. The caller must not modify
// the result.
func (p *TreeNode) Ordered(order Order) []*TreeNode {
	if order == Up && p.up != nil {
		return p.up
	}
	rules := p.Resource.Type
	var plain, levelled []*TreeNode
	for _, c := range p.Children {
		if rule := rules.child(c.Resource.Type.Name); rule == nil || rule.Start == 0 && rule.Stop == 0 {
			plain = append(plain, c)
		}
	}
	if len(plain) < len(p.Children) {
		for level := 1; level <= maxLevel; level++ {
			for _, rule := range rules.Children {
				if order == Down && rule.Stop != level || order != Down && rule.Start != level {
					continue
				}
				same := slices.DeleteFunc(slices.Clone(p.Children), func(c *TreeNode) bool { return c.Resource.Type.Name != rule.Type })
				if order == Down {
					slices.Reverse(same)
				}
				levelled = append(levelled, same...)
			}
		}
	}
	if order == Up || order == Partial && len(rules.Children) == 0 {
		return append(levelled, plain...)
	}
	slices.Reverse(plain)
	return append(plain, levelled...)
}

// GroupsIn returns the top-level resources, such as services, in cluster.conf order, or in reverse for Down.
func (t *Tree) GroupsIn(order Order) []*TreeNode {
	groups := slices.Clone(t.Groups)
	if order == Down {
		slices.Reverse(groups)
	}
	return groups
}

// Plan lists, in order, the resources whose agents would run an action on p: start and stop cover p's whole
// subtree, reconfig only p. It assumes that every agent succeeds.
func (p *TreeNode) Plan(action string) (names []string) {
	if action == "stop" {
		for _, c := range p.Ordered(Down) {
			names = append(names, c.Plan(action)...)
		}
	}
	if p.Resource.can(action) {
		names = append(names, p.Resource.FullName())
	}
	if action == "start" {
		for _, c := range p.Ordered(Up) {
			names = append(names, c.Plan(action)...)
		}
	}
	return names
}
