package resource

import (
	"net/netip"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Tree holds the resources and groups that are configured in <rm>.
type Tree struct {
	Resources []*Resource // in the order in which they were read
	Groups    []*TreeNode // in file order
	Notes     []string    // the messages that RHCS printed about overrides and errors, in order
	Faults    []Fault     // configuration errors, worded for the administrator

	named map[string]*TreeNode // Groups, keyed by full name
	taken map[key]*Resource    // the first resource with each value of a primary or unique attribute
}

// key identifies a value of one attribute of a resource type.
type key struct{ typ, attr, value string }

// Fault is a configuration error in a resource.
type Fault struct {
	At      conf.Element
	Key     string // name of the attribute; empty if the fault is in the element itself
	Message string
	Invalid bool // the value cannot work on any node
}

// Reader reads the elements below <rm> (docs/dev/rhcs/services.md, "From `<rm>` to resources and
// trees").
type Reader struct {
	Agents  Agents
	Release cluster.Release
	// Strict drops only the invalid element, and reports it. Without Strict, the Reader behaves like
	// RHCS, which also dropped many of the elements after one that lacked a required attribute.
	Strict bool
}

// Read builds the tree for a configuration whose root element is <cluster>. Invalid elements are dropped,
// and reported in Notes and Faults.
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
	t.Groups, t.named = b.treeNodes(rm, nil, "/cluster/rm"), map[string]*TreeNode{}
	// Iterate backward, so that the first of two groups with the same name wins.
	for _, p := range slices.Backward(t.Groups) {
		t.named[p.Resource.FullName()] = p
	}
	return t
}

// Find returns the resource that a ref attribute or a command argument names, or nil. It prefers the
// resource whose primary attribute equals name. Otherwise it returns the first resource that has this
// value in an attribute that is both unique and required.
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

// Uses returns the TreeNodes that use a resource, in the given order. It omits a TreeNode that is nested in
// another use of the same resource.
func (t *Tree) Uses(r *Resource, order Order) []*TreeNode {
	var all []*TreeNode
	var visit func([]*TreeNode)
	visit = func(nodes []*TreeNode) {
		for _, p := range nodes {
			if p.Resource == r {
				all = append(all, p)
			} else {
				visit(p.Ordered(order))
			}
		}
	}
	visit(t.GroupsIn(order))
	return all
}
