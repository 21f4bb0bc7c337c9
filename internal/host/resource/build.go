package resource

import (
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// treeNodes builds the TreeNodes (nodes of the resource tree) for the children of an element. Children whose type
// is listed in the metadata of the parent's type come first, in the order of that list. The others follow
// in file order.
func (b *builder) treeNodes(e conf.Element, parent *TreeNode, at string) []*TreeNode {
	var all []*TreeNode
	uses := map[*Resource]int{}
	listed := func(string) bool { return false }
	if parent != nil {
		b.checkChildren(e)
		rules := parent.Resource.Type
		listed = func(name string) bool { return rules.child(name) != nil }
		for _, c := range rules.Children {
			typ := b.Agents.Find(c.Type)
			if c.Forbidden || typ == nil {
				continue
			}
			for i, child := range e.All(c.Type) {
				p, ok := b.treeNode(child, typ, parent, uses, fmt.Sprintf("%s/%s[%d]", at, c.Type, i+1))
				if p != nil {
					all = append(all, p)
					continue
				}
				if !ok {
					if b.missingAttribute(child, typ, "") {
						break
					}
					b.dropped(parent)
				}
			}
		}
	}
	for i, child := range e.Elements() {
		typ := b.Agents.Find(child.Name())
		if parent != nil && child.Name() != "action" && (typ == nil || !typ.served()) {
			top := parent.Group()
			top.unserved = append(top.unserved, child.Name())
		}
		switch {
		case typ == nil:
			continue
		case parent != nil && listed(typ.Name) && parent.Resource.Type.child(typ.Name).Forbidden:
			b.fault(child, "", "<%s> is not allowed in <%s>; the service will not start", child.Name(), e.Name())
			b.dropped(parent)
			continue
		case listed(child.Name()):
			continue
		}
		here := fmt.Sprintf("%s/child::*[%d]", at, i+1)
		p, ok := b.treeNode(child, typ, parent, uses, here)
		if p != nil {
			all = append(all, p)
			continue
		}
		if !ok {
			if b.missingAttribute(child, typ, here) {
				break
			}
			b.dropped(parent)
		}
	}
	return all
}

// takenBefore returns the end of the error message for a resource that another service already uses.
// A duplicate ip is ignored and its service runs without it, as in RHCS. For any other type,
// the service must not start.
func (b *builder) takenBefore(typ *Type) string {
	if typ.Name != "ip" {
		return "the service will not start"
	}
	return "this ip and its child resources are ignored"
}

// dropped records at the root of parent's resource tree that an element was left out, so that the service
// does not start. The configuration error that was reported last is stored as the reason.
func (b *builder) dropped(parent *TreeNode) {
	if parent != nil {
		top := parent.Group()
		top.lacks = append(top.lacks, b.tree.Faults[len(b.tree.Faults)-1].Message)
	}
}

// treeNode builds the TreeNode for an element and its descendants. It returns nil if the element is dropped. The
// bool result is false if the element is dropped because a required attribute is missing. `uses` counts how
// often each resource has occurred under this parent so far.
func (b *builder) treeNode(e conf.Element, typ *Type, parent *TreeNode, uses map[*Resource]int, at string) (*TreeNode, bool) {
	var r *Resource
	b.checkAttributes(e, typ, parent == nil)
	if ref, ok := e.Attr("ref"); ok {
		r = b.tree.Find(typ, ref)
		switch {
		case r == nil:
			b.note("Error: Reference to nonexistent resource %s (type %s)", ref, typ.Name)
			b.fault(e, "ref", "<resources> has no <%s> named %q; the service will not start", typ.Name, ref)
			b.dropped(parent)
			return nil, true
		case r.Inline:
			b.note("Error: Reference to inlined resource %s (type %s) is illegal", ref, typ.Name)
			b.fault(e, "ref", "%s %q is defined inside a service; move it to <resources> to reference it", typ.Name, ref)
			b.dropped(parent)
			return nil, true
		case typ.MaxInstances > 0 && r.Uses >= typ.MaxInstances:
			b.note("Warning: Max references exceeded for resource %s (type %s)", r.Values[0].Name, typ.Name)
			b.fault(e, "ref", "%s %q is referenced too many times (maximum %d); %s", typ.Name, ref, typ.MaxInstances, b.takenBefore(typ))
			if typ.Name != "ip" {
				b.dropped(parent)
			}
			return nil, true
		}
	} else {
		if r, ok = b.define(e, typ, true); !ok {
			return nil, false
		}
		if !b.store(e, r) {
			if typ.Name != "ip" {
				b.dropped(parent)
			}
			return nil, true
		}
	}
	r.Uses++
	p := &TreeNode{Resource: r, Parent: parent, path: r.FullName()}
	if parent != nil {
		p.path = parent.path + "/" + p.path
	}
	if uses[r]++; uses[r] > 1 {
		p.path += fmt.Sprintf("#%d", uses[r])
	}
	b.marks(e, p)
	p.Children = b.treeNodes(e, p, at)
	p.up = p.Ordered(Up)
	return p, true
}

// marks reads the attributes that start with two underscores, such as __independent_subtree. They apply to
// this one use of the resource (the TreeNode p), not to its definition.
func (b *builder) marks(e conf.Element, p *TreeNode) {
	get := func(key string) string { v, _ := e.Attr(key); return v }
	word := get("__independent_subtree")
	n := conf.Atoi(word)
	old := b.Release != cluster.Release318
	switch {
	case p.Parent == nil:
	case n == 1, strings.EqualFold(word, "yes"), old && n > 0:
		p.Independent = true
	case old:
	case n == 2, strings.EqualFold(word, "non-critical"):
		p.Independent, p.NonCritical = p.Resource.Uses == 1, p.Resource.Uses == 1
		p.Resource.nonCritical = true
	}
	if p.Resource.Uses > 1 && p.Resource.nonCritical {
		b.note("Non-critical flag for %s is being cleared due to multiple references.", p.Resource.FullName())
		p.Resource.nonCritical = false
	}
	if b.Release != cluster.Release2 {
		word := get("__enforce_timeouts")
		p.EnforceTimeouts = conf.Atoi(word) > 0 || strings.EqualFold(word, "yes")
		p.Failures = limit(get("__max_failures"), get("__failure_expire_time"))
	}
	if !old && p.Independent {
		p.Restarts = limit(get("__max_restarts"), get("__restart_expire_time"))
	}
}

func limit(times, within string) Limit {
	return Limit{conf.Atoi(times), conf.Duration(within)}
}
