package setup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// singletons are the elements that an object names by their tag.
var singletons = []string{"rm", "cman", "totem", "fence_daemon", "quorumd"}

// named describes the elements that an object names as KIND:NAME.
var named = []struct{ kind, parent, tag string }{
	{"vm", "rm", "vm"}, {"service", "rm", "service"}, {"node", "clusternodes", "clusternode"}, {"fencedevice", "fencedevices", "fencedevice"},
}

// Change sets attributes of one object in a cluster.conf, and increments config_version. An empty value removes an
// attribute. The result is nil if the object has those values already.
func Change(text []byte, object string, values []conf.Attr) ([]byte, error) {
	editor, err := conf.Edit("cluster.conf", text)
	if err != nil {
		return nil, err
	}
	e, err := find(editor.Root(), object)
	if err != nil {
		return nil, err
	}
	before := e.Attrs()
	for _, a := range values {
		key := spelling(e, a.Key)
		old, present := e.Attr(key)
		known := conf.ValidName(key) && (e.Name() == "fencedevice" || conf.KnownAttr(e.Name(), key))
		switch {
		case !known && !present:
			return nil, fmt.Errorf("<%s> has no attribute %q; see cluster.conf(5)", e.Name(), key)
		case old == a.Value && present == (a.Value != ""):
		case key == "name" || key == "nodeid":
			return nil, fmt.Errorf("%s identifies the object, and cannot be changed", key)
		case a.Value == "":
			e.Unset(key)
		case !conf.ValidValue(a.Value):
			return nil, fmt.Errorf("the value of %s has a character that XML does not allow", key)
		default:
			e.Set(key, a.Value)
		}
	}
	if slices.Equal(before, e.Attrs()) {
		return nil, nil
	}
	version, _ := editor.Root().Attr("config_version")
	if err := conf.CheckRaise(version); err != nil {
		return nil, err
	}
	editor.Bump()
	return editor.Bytes(), nil
}

// synonyms are the old and new names of the parameters of fence agents.
var synonyms = [][]string{{"passwd", "password"}, {"login", "username"}, {"ipaddr", "ip"}, {"port", "plug"}}

// spelling returns the name under which a fence device has a parameter already, or else key.
func spelling(e conf.Element, key string) string {
	for _, names := range synonyms {
		if _, present := e.Attr(key); present || e.Name() != "fencedevice" || !slices.Contains(names, key) {
			continue
		}
		for _, name := range names {
			if _, present := e.Attr(name); present {
				return name
			}
		}
	}
	return key
}

// find returns the element that an object names. The kind may be left out if only one element fits.
func find(root conf.Element, object string) (conf.Element, error) {
	if slices.Contains(singletons, object) {
		return child(root, object), nil
	}
	var found []conf.Element
	var full []string
	for _, k := range named {
		name, hasKind := strings.CutPrefix(object, k.kind+":")
		var candidates []conf.Element
		var names []string
		for _, parent := range root.All(k.parent) {
			for _, e := range parent.All(k.tag) {
				own, _ := e.Attr("name")
				candidates, names = append(candidates, e), append(names, own)
			}
		}
		if k.kind == "node" {
			resolve := cluster.ResolveNode // without the kind, the VM web1 must not also mean the node web1hb
			if hasKind {
				resolve = cluster.ResolveHost
			}
			resolved, err := resolve(names, name)
			if _, unknown := errors.AsType[cluster.UnknownNode](err); err != nil && (hasKind || !unknown) {
				return conf.Element{}, err
			}
			name = resolved
		}
		if i := slices.Index(names, name); i >= 0 && name != "" {
			found, full = append(found, candidates[i]), append(full, k.kind+":"+name)
		}
	}
	switch len(found) {
	case 0:
		return conf.Element{}, fmt.Errorf("cluster.conf has no %q; name vm:NAME, service:NAME, node:NAME, fencedevice:NAME, %s", object, strings.Join(singletons, ", "))
	case 1:
		return found[0], nil
	}
	return conf.Element{}, fmt.Errorf("%q is ambiguous; name %s", object, strings.Join(full, " or "))
}
