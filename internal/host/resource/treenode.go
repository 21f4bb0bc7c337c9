package resource

import (
	"slices"
	"strings"
	"time"
)

// Resource is a resource definition in cluster.conf, either in <resources> or inline in a service.
type Resource struct {
	Type    *Type
	Values  []Value  // the parameters that have a value, in the type's order
	Actions []Action // the agent's actions, with <action> overrides applied
	Inline  bool     // defined where it is used
	Uses    int      // number of TreeNodes that use the resource
	Change  Change   // what a cluster.conf update requires, such as a stop; set by Compare

	number      int  // index in Tree.Resources
	nonCritical bool // its first TreeNode has __independent_subtree="2"
}

// Value is the value of one parameter of a resource. If Inherit is set, the Value field is empty.
type Value struct {
	*Parameter        // the definition in the resource's type
	Inherit    string // the parent's ATTR or an ancestor's TYPE%ATTR to inherit; empty if the value is set explicitly
	Value      string
}

// Name returns the resource's name, which is the value of its first attribute.
func (r *Resource) Name() string {
	if len(r.Values) == 0 {
		return ""
	}
	return r.Values[0].Value
}

// FullName returns the type and the name, such as fs:data.
func (r *Resource) FullName() string { return r.Type.Name + ":" + r.Name() }

func (r *Resource) value(name string) *Value {
	for i := range r.Values {
		if r.Values[i].Name == name {
			return &r.Values[i]
		}
	}
	return nil
}

// can reports whether the resource has the action. The agent is never called for other actions.
func (r *Resource) can(action string) bool {
	return slices.ContainsFunc(r.Actions, func(a Action) bool { return a.Name == action })
}

// TreeNode is a node of the resource tree: one use of a resource. The TreeNodes directly below <rm> are called
// groups. The resource manager starts and stops a group as a unit.
type TreeNode struct {
	Resource *Resource
	Parent   *TreeNode   // nil for a group
	Children []*TreeNode // in the order of the tree (docs/dev/rhcs/services.md, "Order")
	Change   Change      // what a cluster.conf update requires, such as a stop; set by Compare
	path     string
	up       []*TreeNode // Children in start order; cached, because every poll needs it
	unserved []string    // for a group: the types in it that have no agent on this node
	lacks    []string    // for a group: the reasons why elements were dropped from its tree

	Independent     bool // __independent_subtree: a failure restarts only this subtree
	NonCritical     bool // the subtree is left stopped if it cannot be restarted
	EnforceTimeouts bool // __enforce_timeouts
	Restarts        Limit
	Failures        Limit
}

// Limit caps the number of events, such as failures, in a period. It applies only if both fields are above
// 0.
type Limit struct {
	Times  int
	Within time.Duration
}

func (l Limit) given() bool { return l.Times > 0 && l.Within > 0 }

// Attr returns the value of an attribute at this TreeNode, following inheritance, and reports whether it has
// one (docs/dev/rhcs/services.md, "Attribute values").
func (p *TreeNode) Attr(name string) (string, bool) {
	v := p.Resource.value(name)
	if v == nil {
		return "", false
	}
	if v.Inherit == "" {
		return v.Value, true
	}
	from, attr, typed := strings.Cut(v.Inherit, "%")
	if !typed {
		if p.Parent == nil {
			return "", false
		}
		return p.Parent.Attr(v.Inherit)
	}
	for a := p.Parent; a != nil; a = a.Parent {
		if a.Resource.Type.Name == from {
			return a.Attr(attr)
		}
	}
	return "", false
}

// Group returns the top-level TreeNode that contains p.
func (p *TreeNode) Group() *TreeNode {
	for p.Parent != nil {
		p = p.Parent
	}
	return p
}

// expendable reports whether the TreeNode is in a non-critical subtree, without which the group can keep
// running.
func (p *TreeNode) expendable() bool {
	return p != nil && (p.NonCritical || p.Parent.expendable())
}

// Path returns the path from the group to the TreeNode, such as service:web/fs:data. The path of a second
// use of a resource under the same parent ends in #2.
func (p *TreeNode) Path() string { return p.path }

// StaysRunning reports whether a group keeps running when it is added to or removed from cluster.conf.
// That applies to a VM that can migrate.
func (p *TreeNode) StaysRunning() bool {
	t := p.Resource.Type
	return !t.InitOnAdd && !t.KillOnDelete && len(p.Children) == 0 && p.Resource.can("migrate")
}
