package resource

import (
	"net/netip"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Tree is what <rm> says of resources.
type Tree struct {
	Resources []*Resource // in the order in which they were read
	Groups    []*Place    // in file order
	Notes     []string    // what the original said of changes and faults, in order
	Faults    []Fault     // what is wrong, for people

	named map[string]*Place // Groups by their full names
	taken map[key]*Resource // the first one with a value that names it, or must not repeat
}

// key is an attribute's value in a type of resource.
type key struct{ typ, attr, value string }

// Fault is one thing wrong with a resource.
type Fault struct {
	At      conf.Element
	Key     string // of an attribute; empty: the element itself
	Message string
	Invalid bool // the value cannot work on any node
}

// Reader reads the elements below <rm> (services, "From `<rm>` to resources and
// trees").
type Reader struct {
	Agents  Agents
	Release cluster.Release
	// Strict drops no more than the element that is at fault, and says so. The
	// original lost much of what came after an element without a required attribute.
	Strict bool
}

// Read reads a configuration, whose root is <cluster>. What is wrong is dropped,
// with a note.
func (r Reader) Read(root conf.Element) *Tree {
	t := &Tree{taken: map[key]*Resource{}}
	rm, ok := root.First("rm")
	if !ok || root.Name() != "cluster" {
		return t
	}
	r.Agents = r.Agents.withOCF(rm)
	b := builder{Reader: r, tree: t, addresses: map[netip.Addr]string{}}
	if changed, ok := rm.First("resource-defaults"); ok && r.Release == cluster.Release318 {
		b.defaults(changed)
	}
	if shared, ok := rm.First("resources"); ok {
		b.checkChildren(shared)
		for _, typ := range b.Agents {
			for _, e := range shared.All(typ.Name) {
				b.checkAttributes(e, typ, false)
				b.checkDefinition(e)
				if res, ok := b.define(e, typ, false); res != nil {
					b.store(e, res)
				} else if !ok && b.missingAttribute(e, typ, "") {
					break
				}
			}
		}
	}
	t.Groups, t.named = b.places(rm, nil, "/cluster/rm"), map[string]*Place{}
	for _, p := range slices.Backward(t.Groups) { // of two the first
		t.named[p.Resource.FullName()] = p
	}
	return t
}

// Find returns the resource that a reference, or a name in a command, means: the
// one whose primary attribute is name, else the first with an attribute of that
// value that is both unique and required.
func (t *Tree) Find(typ *Type, name string) *Resource {
	for _, is := range []func(p Parameter) bool{
		func(p Parameter) bool { return p.Primary },
		func(p Parameter) bool { return p.Unique && p.Required },
	} {
		var found *Resource
		for _, p := range typ.Parameters {
			if r := t.taken[key{typ.Name, p.Name, name}]; is(p) && r != nil && (found == nil || r.number < found.number) {
				found = r
			}
		}
		if found != nil {
			return found
		}
	}
	return nil
}

// Uses returns the places of a resource, in an order; none that lies below
// another.
func (t *Tree) Uses(r *Resource, order Order) []*Place {
	var all []*Place
	var look func([]*Place)
	look = func(places []*Place) {
		for _, p := range places {
			if p.Resource == r {
				all = append(all, p)
			} else {
				look(p.Ordered(order))
			}
		}
	}
	look(t.GroupsIn(order))
	return all
}
