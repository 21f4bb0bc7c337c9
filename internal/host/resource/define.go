package resource

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// builder builds a Tree.
type builder struct {
	Reader
	tree *Tree

	addresses map[netip.Addr]string // the configured text of each ip resource's address
}

func (b *builder) note(format string, args ...any) {
	b.tree.Notes = append(b.tree.Notes, fmt.Sprintf(format, args...))
}

func (b *builder) fault(at conf.Element, key, format string, args ...any) {
	b.tree.Faults = append(b.tree.Faults, Fault{At: at, Key: key, Message: fmt.Sprintf(format, args...)})
}

// invalid reports a value that cannot work on any node.
func (b *builder) invalid(at conf.Element, key, format string, args ...any) {
	b.tree.Faults = append(b.tree.Faults, Fault{At: at, Key: key, Message: fmt.Sprintf(format, args...), Invalid: true})
}

// checkAttributes reports attributes that have no effect. Package conf checks the attributes of a
// top-level <service> or <vm>.
func (b *builder) checkAttributes(e conf.Element, typ *Type, top bool) {
	_, refers := e.Attr("ref")
	for _, a := range e.Attrs() {
		known := typ.attribute(a.Key) != nil
		if b.Strict {
			b.checkValue(e, typ, a)
		}
		switch {
		case strings.HasPrefix(a.Key, "__") && !known:
			b.fault(e, a.Key, "unknown attribute %s; expected one of %s", a.Key, commonNames())
		case a.Key == "ref" || strings.HasPrefix(a.Key, "__") || top && (typ.Name == "vm" || typ.Name == "service"):
		case refers:
			b.fault(e, a.Key, "%s is ignored on a reference; set it where %s %q is defined", a.Key, typ.Name, first(e, "ref"))
		case !known:
			b.fault(e, a.Key, "attribute %s is not supported by the %s agent", a.Key, typ.Name)
		}
	}
	b.checkActions(e, typ)
	for times, within := range map[string]string{"__max_restarts": "__restart_expire_time", "__max_failures": "__failure_expire_time"} {
		if first(e, times) != "" && first(e, within) == "" {
			b.fault(e, times, "%s has no effect without %s", times, within)
		}
	}
}

// checkActions reports <action> elements that have no effect. Package conf checks those of VMs.
func (b *builder) checkActions(e conf.Element, typ *Type) {
	if typ.Name == "vm" {
		return
	}
	for _, a := range e.All("action") {
		switch name := first(a, "name"); {
		case first(e, "ref") != "":
			b.fault(a, "", "<action> is ignored on a reference; set it where %s %q is defined", typ.Name, first(e, "ref"))
		case name == "monitor":
			b.fault(a, "name", "action monitor is ignored; use action status to configure health checks")
		case !slices.ContainsFunc(typ.Actions, func(has Action) bool { return has.Name == name }):
			b.fault(a, "name", "the agent for %s has no action %q", typ.Name, name)
		default:
			b.checkAction(a, typ)
		}
	}
}

// checkChildren reports child elements whose resource type is unknown.
func (b *builder) checkChildren(parent conf.Element) {
	for _, e := range parent.Elements() {
		if e.Name() != "action" && b.Agents.Find(e.Name()) == nil {
			b.fault(e, "", "unknown resource type <%s>; a service that uses it will not start%s", e.Name(), silent(AgentDir, e.Name()))
		}
	}
}

// silent explains why a resource type is unknown although its agent file exists in `dir`. It returns a
// suffix for an error message, or "" if there is no such file.
func silent(dir, typ string) string {
	for _, name := range []string{typ, typ + ".sh"} {
		file := filepath.Join(dir, name)
		info, err := os.Stat(file)
		switch {
		case err != nil:
		case info.Mode()&0o111 == 0:
			return ". " + file + " is not executable"
		default:
			return ". " + file + " meta-data does not print metadata for this type"
		}
	}
	return ""
}

func first(e conf.Element, key string) string { v, _ := e.Attr(key); return v }

// defaults applies <resource-defaults>, which overrides the default values in the agents' metadata.
func (b *builder) defaults(changed conf.Element) {
	b.Agents = slices.Clone(b.Agents)
	for _, e := range changed.Elements() {
		i := slices.IndexFunc(b.Agents, func(t *Type) bool { return t.Name == e.Name() })
		if i < 0 {
			continue
		}
		typ := *b.Agents[i]
		typ.Parameters = slices.Clone(typ.Parameters)
		for j := range typ.Parameters {
			p := &typ.Parameters[j]
			value, ok := e.Attr(p.Name)
			if !ok || p.Primary || p.Unique {
				continue
			}
			b.expect(e, p.Name, p.Kind)
			switch {
			case p.Default != nil:
				b.note("changing default for %s attr %s from %s to %s", typ.Name, p.Name, *p.Default, value)
			case p.Inherit != "":
				b.note("changing default for %s attr %s from %s to %s", typ.Name, p.Name, p.Inherit, value)
			default:
				b.note("setting default for %s attr %s to %s", typ.Name, p.Name, value)
			}
			p.Default, p.Inherit = &value, ""
		}
		b.Agents[i] = &typ
	}
}

// define builds a resource from an element. It returns nil and false if a primary or required attribute
// is missing.
func (b *builder) define(e conf.Element, typ *Type, inline bool) (*Resource, bool) {
	r := &Resource{Type: typ, Actions: typ.Actions, Inline: inline}
	for i := range typ.Parameters {
		p := &typ.Parameters[i]
		v := Value{Parameter: p, Inherit: p.Inherit}
		given, ok := e.Attr(p.Name)
		switch {
		case ok:
			v.Value, v.Inherit = given, ""
		case p.Primary || p.Required:
			return nil, false
		case p.Inherit != "":
		case p.Default != nil:
			v.Value = *p.Default
		default:
			continue
		}
		r.Values = append(r.Values, v)
	}
	for i, p := range typ.later {
		if given, ok := e.Attr(p.Name); ok {
			r.Values = append(r.Values, Value{Parameter: &typ.later[i], Value: given})
		}
	}
	r.Values = slices.Clip(r.Values)
	changed := e.All("action")
	if len(changed) > 0 {
		r.Actions = slices.Clone(typ.Actions)
	}
	for _, a := range changed {
		c := override(a)
		output := c.apply(&r.Actions)
		if output == nil && !c.all && c.timeout != nil && c.interval != nil {
			r.Actions = append(r.Actions, c.action())
		}
		for _, s := range output {
			b.note("%s", s)
		}
	}
	return r, true
}

// store adds a resource to the tree. It reports a fault and returns false if another resource of the same
// type has the same value in a primary or unique attribute.
func (b *builder) store(e conf.Element, r *Resource) bool {
	var (
		other *Resource
		same  Value
	)
	for _, v := range r.Values {
		has := b.tree.taken[key{r.Type.Name, v.Name, v.Value}]
		if v.named() && has != nil && (other == nil || has.number < other.number) {
			other, same = has, v
		}
	}
	if other != nil {
		kind := "Unique"
		if same.Primary {
			kind = "Primary"
		}
		b.note("Error: %s attribute collision. type=%s attr=%s value=%s", kind, r.Type.Name, same.Name, same.Value)
		b.note("Error storing %s resource", r.Type.Name)
		b.fault(e, same.Name, "%s %q is already used by %s %q; %s", same.Name, same.Value, r.Type.Name, other.Name(), b.takenBefore(r.Type))
		return false
	}
	b.unserved(e, r.Type)
	r.number = len(b.tree.Resources)
	b.tree.Resources = append(b.tree.Resources, r)
	for _, v := range r.Values {
		if v.named() {
			b.tree.taken[key{r.Type.Name, v.Name, v.Value}] = r
		}
	}
	return true
}

// served reports whether this node has an installed, built-in or OCF agent for the type.
func (t *Type) served() bool {
	_, ok := heartbeats[t.Name]
	return ok || t.Path != "" || t.Name == "vm" || substitutes[t.Name] != nil
}

// unserved reports a fault if no agent on this node can start the resource as it is configured.
func (b *builder) unserved(e conf.Element, typ *Type) {
	if !typ.served() {
		b.fault(e, "", "<%s> will not start until its agent is installed in %s%s", e.Name(), AgentDir, silent(AgentDir, e.Name()))
		return
	}
	if typ.Path != "" {
		return
	}
	if h, ok := heartbeats[typ.Name]; ok {
		if attr, why := h.refused(func(name string) string { return first(e, name) }); why != "" {
			b.fault(e, attr, "%s; the resource will not start", why)
		}
	}
	if substitutes[typ.Name] != nil && typ.mounts() {
		t := &task{call: Call{Type: typ.Name, Attrs: e.Attrs()}}
		if _, err := t.volume(); err != nil {
			failed, _ := errors.AsType[*AgentError](err)
			b.invalid(e, "", "%s; the resource will not start", failed.Cause)
		}
	}
}

// named reports whether the value must be unique among the resources of its type.
func (v Value) named() bool { return (v.Primary || v.Unique) && v.Inherit == "" }

// missingAttribute reports an element that lacks a required attribute. It returns true if the following
// elements must be dropped too, as RHCS did, which is the case unless Strict is set. `at` is the XPath that
// RHCS logged, or empty if RHCS logged nothing.
func (b *builder) missingAttribute(e conf.Element, typ *Type, at string) bool {
	for _, p := range typ.Parameters {
		if _, ok := e.Attr(p.Name); !ok && (p.Primary || p.Required) {
			b.fault(e, "", "<%s> lacks the required attribute %s and will not start", e.Name(), p.Name)
			break
		}
	}
	if !b.Strict && at != "" {
		b.note("No resource found @ %s", at)
	}
	return !b.Strict
}
