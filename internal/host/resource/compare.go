package resource

import ()

// Change describes the effect of a new configuration on a resource or a TreeNode
// (docs/dev/rhcs/services.md, "A new configuration").
type Change struct {
	Stop     bool // set in the old tree if the resource or TreeNode must be stopped
	Start    bool // set in the new tree if the resource or TreeNode must be started
	Reconfig bool // set with Start if the agent's reconfig action runs instead of a restart
}

// Compare marks what has to be stopped in the old tree and started in the new one. Both trees must come
// directly from Reader.Read, without marks from an earlier Compare.
func Compare(old, next *Tree) {
	before, after := old.byName(), next.byName()
	for _, r := range old.Resources {
		if n := after[r.FullName()]; n == nil || difference(r, n) == different {
			r.Change.Stop = true
		}
	}
	for _, n := range next.Resources {
		r := before[n.FullName()]
		if r == nil {
			n.Change.Start = true
			continue
		}
		d := difference(r, n)
		n.Change = Change{Start: d != equal, Reconfig: d == reconfigured}
	}
	compareNodes(old.Groups, next.Groups)
}

// byName returns the resources keyed by full name. If two have the same name, the first is used.
func (t *Tree) byName() map[string]*Resource {
	all := map[string]*Resource{}
	for _, r := range t.Resources {
		if all[r.FullName()] == nil {
			all[r.FullName()] = r
		}
	}
	return all
}

// compareNodes compares two lists of siblings, and recurses into the TreeNodes that are kept. The
// descendants of the other TreeNodes are stopped or started together with them.
func compareNodes(old, next []*TreeNode) {
	kept, unmatched := map[*TreeNode]bool{}, map[string][]*TreeNode{}
	for _, n := range next {
		name := n.Resource.FullName()
		unmatched[name] = append(unmatched[name], n)
	}
	for _, p := range old {
		name := p.Resource.FullName()
		if p.Resource.Change.Stop || len(unmatched[name]) == 0 {
			p.Change.Stop = true
			continue
		}
		n := unmatched[name][0]
		kept[n], unmatched[name] = true, unmatched[name][1:]
		n.Change = n.Resource.Change
		compareNodes(p.Children, n.Children)
	}
	for _, n := range next {
		if !kept[n] {
			n.Change.Start = true
		}
	}
}

// toStop returns the roots of the subtrees that must be stopped in an old tree, in stop order.
func (p *TreeNode) toStop() []*TreeNode {
	if p.Change.Stop {
		return []*TreeNode{p}
	}
	var all []*TreeNode
	for _, c := range p.Ordered(Down) {
		all = append(all, c.toStop()...)
	}
	return all
}

// toStart returns the roots of the subtrees that must be started in a new tree, in start order.
func (p *TreeNode) toStart() []*TreeNode {
	if p.Change.Start && !p.Change.Reconfig {
		return []*TreeNode{p}
	}
	var all []*TreeNode
	for _, c := range p.Ordered(Up) {
		all = append(all, c.toStart()...)
	}
	return all
}

// The results of comparing two definitions of a resource.
const (
	equal        = iota
	reconfigured // only attributes that the agent can reconfigure differ
	different
)

func difference(r, n *Resource) int {
	if len(r.Values) != len(n.Values) {
		return different
	}
	result := equal
	for i, v := range r.Values {
		w := n.Values[i]
		switch {
		case v.Name != w.Name || v.Primary != w.Primary || v.Unique != w.Unique || v.Required != w.Required ||
			v.Reconfig != w.Reconfig || v.Inherit != w.Inherit:
			return different
		case v.Value == w.Value:
		case !v.Reconfig:
			return different
		default:
			result = reconfigured
		}
	}
	return result
}
