package conf

import (
	"cmp"
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// Change is one difference between two configurations. It never includes a value that may be a secret.
type Change struct {
	Subject string // "cman", "node node1", "vm:web"
	Text    string // "added", "removed", "domain first -> second"
	Service string // full name, if the change concerns a service
	Effect  Effect // effect on that service
}

// String returns a text such as `node node4 added` or `vm:web: domain first -> second`.
func (c Change) String() string {
	if c.Text == "added" || c.Text == "removed" || c.Effect == Indirect {
		return c.Subject + " " + c.Text
	}
	return c.Subject + ": " + c.Text
}

// Effect says how a change reaches a service. Only a forecast tells whether the service then runs; see Consequences.
type Effect int

const (
	Added         Effect = iota + 1 // the service is new
	Removed                         // the service is no longer listed
	Immediate                       // the change applies at once
	NextStart                       // the change applies at the next start
	NextMigration                   // the change applies at the next migration
	Parts                           // some resources of the service are restarted
	Whole                           // the whole service is restarted
	Indirect                        // the update affects the service, but does not change it
)

// effects lists the service properties that only the hosts read. The resource manager reads all others at once.
var effects = map[string]Effect{
	"xmlfile": NextStart, "path": NextStart, "snapshot": NextStart, "use_virsh": NextStart, "hypervisor": NextStart, "hypervisor_uri": NextStart,
	"resources": Parts,
	"migrate":   NextMigration, "migrate_options": NextMigration, "tunnelled": NextMigration, "migration_mapping": NextMigration,
	"migration_transport": NextMigration, "migration_network": NextMigration,
	"migration_uri": NextMigration, "migrate_max_downtime": NextMigration, "migrate_auto_converge": NextMigration,
}

// Diff returns the differences between two configurations. It compares them with the defaults filled in, so
// equivalent spellings are not a difference. It ignores config_version. For settings that Fangnetz does not
// read, it reports the name but not the content. The function resource.Diff refines the result: it determines
// which resources of a service change, and which attribute changes restart the service.
func Diff(before, after *Document) []Change {
	old, young := before.summaries(), after.summaries()
	index := func(of []summary) map[string]*summary {
		m := map[string]*summary{}
		for i := range of {
			m[of[i].subject] = &of[i]
		}
		return m
	}
	inOld, inYoung := index(old), index(young)
	var changes []Change
	for _, o := range old {
		if inYoung[o.subject] == nil {
			changes = append(changes, Change{o.subject, "removed", o.service, o.effect(Removed)})
		}
	}
	for _, o := range young {
		was := inOld[o.subject]
		if was == nil {
			changes = append(changes, Change{o.subject, "added", o.service, o.effect(Added)})
			continue
		}
		for _, key := range keys(was.properties, o.properties) {
			if text := change(key, find(was.properties, key), find(o.properties, key)); text != "" {
				effect := cmp.Or(effects[key], Immediate)
				changes = append(changes, Change{o.subject, text, o.service, o.effect(effect)})
			}
		}
	}
	return changes
}

// summary describes one object of a configuration as a list of comparable properties.
type summary struct {
	subject    string
	service    string // full name, if the object is a service
	properties []property
}

func (o summary) effect(e Effect) Effect {
	if o.service == "" {
		return 0
	}
	return e
}

// property is one key and value of a summary.
type property struct {
	key, value string
	hidden     string // a second value that is compared but never shown, because it may be a secret
}

func find(props []property, key string) *property {
	if i := slices.IndexFunc(props, func(w property) bool { return w.key == key }); i >= 0 {
		return &props[i]
	}
	return nil
}

// keys returns the distinct keys of a and b, with those of b first.
func keys(a, b []property) []string {
	var all []string
	for _, w := range slices.Concat(b, a) {
		if !slices.Contains(all, w.key) {
			all = append(all, w.key)
		}
	}
	return all
}

// change describes how a property changed. It returns "" if the property is unchanged.
func change(key string, was, is *property) string {
	was, is = cmp.Or(was, &property{}), cmp.Or(is, &property{})
	switch {
	case was.value != is.value:
		return key + " " + cmp.Or(was.value, "(none)") + " -> " + cmp.Or(is.value, "(none)")
	case was.hidden == is.hidden:
		return ""
	case was.hidden == "":
		return key + " added"
	case is.hidden == "":
		return key + " removed"
	}
	return key + " changed"
}

// canonical serializes an element for comparison, ignoring comments, indentation and attribute order.
func canonical(e *etree.Element) string {
	var b strings.Builder
	b.WriteString("<" + e.FullTag())
	attrs := slices.Clone(e.Attr)
	slices.SortFunc(attrs, func(a, b etree.Attr) int { return strings.Compare(a.FullKey(), b.FullKey()) })
	for _, a := range attrs {
		b.WriteString(" " + a.FullKey() + "=" + a.Value + "\x00")
	}
	b.WriteString(">" + strings.TrimSpace(e.Text()))
	for c := range e.ChildElementsSeq() {
		b.WriteString(canonical(c))
	}
	b.WriteString("</>")
	return b.String()
}
