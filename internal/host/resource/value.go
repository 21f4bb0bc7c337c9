package resource

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// CommonParameters are the attributes that every resource has, whatever its agent.
var CommonParameters = []Parameter{
	{Name: "__independent_subtree", Kind: "0|1|2|no|yes|non-critical", About: "1: restart only this resource and its children after a failure. 2: also keep the service running without them."},
	{Name: "__enforce_timeouts", Kind: "0|1|no|yes", About: "1: an operation that exceeds its timeout fails."},
	{Name: "__max_failures", Kind: conf.Number, About: "Failed status checks that are tolerated within __failure_expire_time."},
	{Name: "__failure_expire_time", Kind: conf.Time, About: "How long a failed status check counts."},
	{Name: "__max_restarts", Kind: conf.Number, About: "Restarts of an independent subtree that are allowed within __restart_expire_time."},
	{Name: "__restart_expire_time", Kind: conf.Time, About: "How long a restart of an independent subtree counts."},
}

// Attributes returns all attributes that a resource of the type accepts, except ref.
func (t *Type) Attributes() []Parameter {
	return slices.Concat(t.Parameters, t.later, CommonParameters)
}

// attribute returns the entry of Attributes with the given name, or nil.
func (t *Type) attribute(name string) *Parameter {
	for _, list := range [][]Parameter{t.Parameters, t.later, CommonParameters} {
		if i := slices.IndexFunc(list, func(p Parameter) bool { return p.Name == name }); i >= 0 {
			return &list[i]
		}
	}
	return nil
}

func commonNames() string {
	var names []string
	for _, p := range CommonParameters {
		names = append(names, p.Name)
	}
	return strings.Join(names, ", ")
}

// expect reports a fault if the value of the attribute key does not have the given kind (value type).
func (b *builder) expect(e conf.Element, key string, kind conf.Kind) {
	if problem := kind.Mismatch(key, first(e, key)); problem != "" {
		b.fault(e, key, "%s", problem)
	}
}

// notImplemented lists the parameters that affected a server under the RHCS agents, and that the built-in
// agents ignore.
var notImplemented = []string{"update_source", "statdport", "krbhost", "vhost"}

// checkValue checks an attribute against its type in the agent's metadata.
func (b *builder) checkValue(e conf.Element, typ *Type, a conf.Attr) {
	switch p := typ.attribute(a.Key); {
	case p == nil:
	case typ.Name == "ip" && a.Key == "address":
		b.checkAddress(e, a)
	case a.Key == "mountpoint" && strings.TrimSpace(a.Value) != a.Value:
		b.invalid(e, a.Key, "mountpoint %q would mount the file system on the wrong directory; remove the space", a.Value)
	case a.Value == "" && p.Required && p.Default == nil:
		b.fault(e, a.Key, "%s is empty, but the %s agent requires it", a.Key, typ.Name)
	case a.Key == "nfslock" && typ.Path == "" && conf.IsYes(a.Value):
		b.fault(e, a.Key, "nfslock is ignored: NFSv3 clients are not told to reclaim their locks after a failover; use <nfsserver> for that")
	case typ.Path == "" && slices.Contains(notImplemented, a.Key) && a.Value != "" && !conf.IsNo(a.Value):
		b.fault(e, a.Key, "%s is ignored by the built-in %s agent; set it in the server's own configuration", a.Key, typ.Name)
	default:
		b.expect(e, a.Key, p.Kind)
		if problem := unusableValue(typ, a); problem != "" {
			b.fault(e, a.Key, "%s", problem)
		}
	}
}

// unusableValue describes a value that fits its type but will probably fail the start.
func unusableValue(typ *Type, a conf.Attr) string {
	hasSpace := len(strings.Fields(a.Value)) > 1
	switch {
	case typ.Name == "script" && a.Key == "file" && hasSpace && missingFile(a.Value) != "":
		return "file contains a space and is read as one path; to pass arguments, use a wrapper script"
	case !typ.mounts() || a.Value == "":
	case a.Key == "device" && !strings.HasPrefix(a.Value, "/") && !strings.Contains(a.Value, "="):
		return fmt.Sprintf("device %q is not a device name: expected an absolute path, LABEL=NAME or UUID=ID", a.Value)
	case a.Key == "options" && hasSpace: // the message omits the value, which may contain a password
		return "options contains a space; separate mount options with commas only"
	case a.Key == "fstype" && a.Value == "gfs" && typ.Name == "clusterfs":
		return `current kernels cannot mount GFS version 1; move the data to GFS2 and set fstype="gfs2"`
	}
	return ""
}

// checkAddress reports an address that is invalid, or that another resource uses with a different prefix
// length.
func (b *builder) checkAddress(e conf.Element, a conf.Attr) {
	address, _, ok := conf.Address(a.Value)
	if !ok {
		b.invalid(e, a.Key, "%q is not an IP address; expected a value such as 192.0.2.10 or 192.0.2.10/24", a.Value)
		return
	}
	if other, ok := b.addresses[address]; ok && other != a.Value {
		b.fault(e, a.Key, "%s is already used by ip %q", address, other)
	}
	b.addresses[address] = a.Value
}

// checkAction checks the attributes of an <action> element. The caller has verified that the agent supports
// the action.
func (b *builder) checkAction(e conf.Element, typ *Type) {
	for _, a := range e.Attrs() {
		if !slices.Contains([]string{"name", "timeout", "interval", "depth"}, a.Key) {
			b.fault(e, a.Key, "unknown attribute %s in <action> is ignored: expected timeout, interval or depth", a.Key)
		}
	}
	b.expect(e, "timeout", conf.Time)
	b.expect(e, "interval", conf.Time)
	c := override(e)
	if c.all {
		return
	}
	b.expect(e, "depth", conf.Number)
	exists := slices.ContainsFunc(typ.Actions, func(a Action) bool { return a.Name == c.name && a.Depth == c.depth })
	if !exists && (c.timeout == nil || c.interval == nil) {
		b.fault(e, "depth", "action %s is ignored: the %s agent has no depth %d, and a new check needs both timeout and interval", c.name, typ.Name, c.depth)
	}
}

// checkDefinition reports the attributes and children that have no effect on a definition in <resources>.
func (b *builder) checkDefinition(e conf.Element) {
	for _, p := range CommonParameters {
		if v := first(e, p.Name); v != "" && !conf.IsNo(v) {
			b.fault(e, p.Name, "%s is ignored in <resources>; set it on the reference in the service", p.Name)
		}
	}
	for _, child := range e.Elements() {
		if child.Name() != "action" {
			b.fault(child, "", "<%s> inside a definition in <resources> is ignored; nest resources in the service", child.Name())
		}
	}
}
