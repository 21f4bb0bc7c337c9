package resource

import (
	"slices"
	"strings"
	"time"
)

// Resource is one that is defined in cluster.conf: in <resources>, or where it
// is used.
type Resource struct {
	Type    *Type
	Values  []Value  // of the parameters that it has, in the type's order
	Actions []Action // the agent's, changed by <action>
	Inline  bool     // defined where it is used
	Places  int      // that refer to it
	Change  Change   // set by Compare

	number      int  // in Tree.Resources
	nonCritical bool // its first place is: __independent_subtree="2"
}

// Value is a parameter with a value, or with Inherit set: then that is empty.
type Value struct {
	*Parameter        // of the type
	Inherit    string // the parameter's, unless the value is given
	Value      string
}

// Name is the value of the first attribute, which people know the resource by.
func (r *Resource) Name() string {
	if len(r.Values) == 0 {
		return ""
	}
	return r.Values[0].Value
}

// FullName is the name with its type: fs:data.
func (r *Resource) FullName() string { return r.Type.Name + ":" + r.Name() }

func (r *Resource) value(name string) *Value {
	for i := range r.Values {
		if r.Values[i].Name == name {
			return &r.Values[i]
		}
	}
	return nil
}

// can reports whether the agent is ever called for the action.
func (r *Resource) can(action string) bool {
	return slices.ContainsFunc(r.Actions, func(a Action) bool { return a.Name == action })
}

// Place is one use of a resource: a node of a tree. Those directly below <rm>
// are the groups that the resource manager runs as a whole.
type Place struct {
	Resource *Resource
	Parent   *Place   // nil: a group
	Children []*Place // in the order of the tree (services, "Order")
	Change   Change   // set by Compare
	path     string
	up       []*Place // Children on the way up: it is gone through at each poll
	unserved []string // of a group: types in it that no agent here can start
	lacks    []string // of a group: why something in it is not in the tree

	Independent     bool // it is repaired by itself: __independent_subtree
	NonCritical     bool // and given up, if that fails
	EnforceTimeouts bool // __enforce_timeouts
	Restarts        Limit
	Failures        Limit
}

// Limit allows Times failures within Within; there is none unless both are above 0.
type Limit struct {
	Times  int
	Within time.Duration
}

func (l Limit) given() bool { return l.Times > 0 && l.Within > 0 }

// Attr is the value that an attribute has at this place, and whether it has one
// (services, "Attribute values").
func (p *Place) Attr(name string) (string, bool) {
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

// Group is the place at the top of the tree.
func (p *Place) Group() *Place {
	for p.Parent != nil {
		p = p.Parent
	}
	return p
}

// expendable reports whether the group can do without the place.
func (p *Place) expendable() bool {
	return p != nil && (p.NonCritical || p.Parent.expendable())
}

// Path says where the place is, from its group down: service:web/fs:data. A
// second place of one resource beside the first ends in #2.
func (p *Place) Path() string { return p.path }

// StaysRunning reports whether a group is neither stopped when it is removed nor
// when it is new: a machine that can migrate.
func (p *Place) StaysRunning() bool {
	t := p.Resource.Type
	return !t.InitOnAdd && !t.KillOnDelete && len(p.Children) == 0 && p.Resource.can("migrate")
}
