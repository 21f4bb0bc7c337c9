package resource

import ()

// Change is what a new configuration means for a resource or a place (services,
// "A new configuration").
type Change struct {
	Stop     bool // in the old tree: it is stopped
	Start    bool // in the new tree: it is started
	Reconfig bool // with Start: its agent is only told of its new attributes
}

// Compare marks what has to be stopped in the old tree and started in the new
// one. Both must be fresh from Reader.Read.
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
	comparePlaces(old.Groups, next.Groups)
}

// byName are the resources by type and name; of two the first.
func (t *Tree) byName() map[string]*Resource {
	all := map[string]*Resource{}
	for _, r := range t.Resources {
		if all[r.FullName()] == nil {
			all[r.FullName()] = r
		}
	}
	return all
}

// comparePlaces compares siblings, and what is below those that stay. What is
// below the others stops and starts with them.
func comparePlaces(old, next []*Place) {
	kept, unmatched := map[*Place]bool{}, map[string][]*Place{}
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
		comparePlaces(p.Children, n.Children)
	}
	for _, n := range next {
		if !kept[n] {
			n.Change.Start = true
		}
	}
}

// toStop are the places of an old tree that are stopped with all below them, in order.
func (p *Place) toStop() []*Place {
	if p.Change.Stop {
		return []*Place{p}
	}
	var all []*Place
	for _, c := range p.Ordered(Down) {
		all = append(all, c.toStop()...)
	}
	return all
}

// toStart are the places of a new tree that are started with all below them, in order.
func (p *Place) toStart() []*Place {
	if p.Change.Start && !p.Change.Reconfig {
		return []*Place{p}
	}
	var all []*Place
	for _, c := range p.Ordered(Up) {
		all = append(all, c.toStart()...)
	}
	return all
}

// What two definitions of a resource may be to each other.
const (
	equal        = iota
	reconfigured // only attributes differ that the agent can be told of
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
