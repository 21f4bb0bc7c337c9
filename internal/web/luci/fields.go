package luci

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
)

// field is an attribute in an element's form. Fields come from the same sources that ccs_tool check uses: the
// rules of cluster.conf and the agents' metadata.
type field struct {
	Name, Value string
	Meaning     string
	Default     string
	Unit        string
	Choices     []string // the only valid values
	Known       []string // suggested values
	Secret      bool     // the value is not shown
	Set         bool     // the attribute is present
	Main        bool     // shown among the main fields, not the rarely used ones
	Required    bool
	Was         string    // the value that counts as no change
	Drop        bool      // the user wants to remove the secret
	Wrong       string    // why the value was refused
	agentKind   conf.Kind // the type in the metadata of a fence agent
}

// retype is shown at a field whose password the page does not send back.
const retype = "Type this again. A password is never sent back to the browser."

// keep fills the field with what the user has submitted, if anything. `secret` reports whether a value must not be
// shown.
func (f *field) keep(typed url.Values, secret func(key, value string) bool) {
	if !typed.Has("is." + f.Name) {
		return
	}
	value := typed.Get("is." + f.Name)
	f.Drop, f.Main = typed.Has("drop."+f.Name), f.Main || value != ""
	if value != "" && (f.Secret || secret(f.Name, value)) {
		f.Wrong = cmp.Or(f.Wrong, retype)
		return
	}
	f.Value = value
}

// agents provides the metadata of this host's fence and resource agents.
type agents struct {
	fence fence.Fencer

	mu    sync.Mutex
	types resource.Agents
	asked time.Time
}

// resources returns the resource types that are installed on this host, plus RHEL's definitions of the other
// types. It caches the result for five minutes.
func (a *agents) resources(ctx context.Context) resource.Agents {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.asked) < 5*time.Minute {
		return a.types
	}
	// The result is shared, so canceling the current request must not abort the query.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*statusTimeout)
	defer cancel()
	// The error is ignored: Known then returns the built-in definitions without this host's agents.
	a.types, _, _ = resource.Known(ctx, resource.AgentDir)
	a.asked = time.Now()
	return a.types
}

// common lists the attributes that most fence devices need. The form shows the others as rarely used.
const common = " name agent ip ipaddr username login password passwd plug port lanplus "

// fields returns the attributes that an element has or may have. root is the whole configuration, whose names
// are offered as choices.
func (a *agents) fields(ctx context.Context, root conf.Element, tag string, attrs []conf.Attr) []field {
	all := ruled(root, tag)
	value := func(key string) string {
		for _, at := range attrs {
			if at.Key == key {
				return at.Value
			}
		}
		return ""
	}
	agent := value("agent")
	if tag == "device" {
		if devices, ok := root.First("fencedevices"); ok {
			if d, ok := devices.Find("fencedevice", "name", value("name")); ok {
				agent, _ = d.Attr("agent")
			}
		}
	}
	if agent != "" {
		all = append(all, a.ofFenceAgent(ctx, agent, value)...)
	}
	if tag == "fencedevice" {
		all[slices.IndexFunc(all, func(f field) bool { return f.Name == "agent" })].Known = a.fence.Installed()
	}
	if t := a.resources(ctx).WithOCF(tag).Find(tag); t != nil && tag != "service" && tag != "vm" {
		all = append(all, ofResource(root, t)...)
	}
	for _, at := range attrs {
		i := slices.IndexFunc(all, func(f field) bool { return f.Name == at.Key })
		if i < 0 {
			i = len(all)
			all = append(all, field{Name: at.Key})
		}
		f := &all[i]
		f.Value, f.Set, f.Main = at.Value, true, true
		if len(f.Choices) > 0 && !slices.Contains(f.Choices, at.Value) {
			f.Choices = append(f.Choices, at.Value)
		}
	}
	return slices.DeleteFunc(all, func(f field) bool {
		return f.Name == "config_version" || f.Name == "ref" && !f.Set && len(f.Choices) == 0
	})
}

// ruled returns the fields that the rules of cluster.conf define for an element.
func ruled(root conf.Element, tag string) (all []field) {
	i := slices.IndexFunc(conf.Rules(), func(r conf.Rule) bool { return r.Element == tag })
	if i < 0 {
		return nil
	}
	for n, at := range conf.Rules()[i].Attrs {
		f := field{Name: at.Name, Meaning: at.Meaning, Default: at.Default, Unit: at.Unit, Main: n < 6, Required: at.Name == "name"}
		switch {
		case at.Kind == conf.Flag:
			f.Choices = []string{"0", "1"}
		case at.Kind == conf.YesNo:
			f.Choices = []string{"yes", "no"}
		case strings.Contains(string(at.Kind), "|"):
			f.Choices = strings.Split(string(at.Kind), "|")
		}
		switch tag + " " + at.Name {
		case "service domain", "vm domain":
			f.Choices = names(root, "rm/failoverdomains", "failoverdomain")
		case "service anti_affinity", "vm anti_affinity", "rm placement", "rm console", "vm ready", "vm heartbeat", "vm fault_timeout", "vm guest_shutdown":
			f.Main = true
		case "service after", "vm after":
			f.Main, f.Known = true, serviceNames(root)
		case "failoverdomainnode name":
			f.Choices = names(root, "clusternodes", "clusternode")
		case "device name":
			f.Choices = names(root, "fencedevices", "fencedevice")
		case "service depend", "vm depend":
			f.Choices = serviceNames(root)
		case "service ref", "vm ref":
			f.Choices = names(root, "rm/resources", tag)
		}
		all = append(all, f)
	}
	return all
}

// serviceNames returns the full names of all services.
func serviceNames(root conf.Element) (all []string) {
	for _, kind := range []string{"vm", "service"} {
		for _, name := range names(root, "rm", kind) {
			all = append(all, kind+":"+name)
		}
	}
	return all
}

// names returns the name, ref or address of each element that has the given tag. `path` is the path from
// root to their parent, such as "rm/resources".
func names(root conf.Element, path, tag string) (all []string) {
	for step := range strings.SplitSeq(path, "/") {
		next, ok := root.First(step)
		if !ok {
			return nil
		}
		root = next
	}
	for _, e := range root.All(tag) {
		all = append(all, identity(e))
	}
	return all
}

// identity returns the name, ref or address that distinguishes an element from others with the same tag.
func identity(e conf.Element) string {
	for _, key := range identityKeys {
		if v, ok := e.Attr(key); ok {
			return v
		}
	}
	return ""
}

// identityKeys are the attributes that can identify an element, in order of preference.
var identityKeys = []string{"name", "ref", "address"}

// ofFenceAgent returns the fields for a fence agent's parameters. A deprecated parameter is shown only if it
// is in use, and then hides its replacement.
func (a *agents) ofFenceAgent(ctx context.Context, agent string, value func(string) string) (all []field) {
	meta, err := a.fence.Metadata(ctx, agent)
	if err != nil {
		return nil // the agent is missing or has no metadata; the user can still type attributes
	}
	old := map[string]bool{}
	for _, p := range meta.Parameters {
		old[p.Obsoletes] = old[p.Obsoletes] || value(p.Obsoletes) != ""
	}
	for _, p := range meta.Parameters {
		if p.Deprecated && value(p.Name) == "" || !p.Deprecated && p.Obsoletes != "" && old[p.Obsoletes] {
			continue
		}
		f := field{Name: p.Name, Meaning: p.About, Default: p.Default, Main: strings.Contains(common, " "+p.Name+" ")}
		switch {
		case p.Type == "boolean":
			f.Choices = []string{"1", "0"}
		case p.Name == "cipher": // the metadata call ipmitool's suite number a string
			f.agentKind = conf.Number
		case p.Name != "action": // the metadata do not list all actions there
			f.agentKind = conf.KindOf(p.Type, p.Options)
		}
		all = append(all, f)
	}
	return all
}

// ofResource returns the fields of a resource type: its parameters, and the field "ref", which refers to a
// shared resource instead of setting the parameters.
func ofResource(root conf.Element, t *resource.Type) []field {
	all := []field{{Name: "ref", Meaning: "Name of a shared resource to use instead of the other attributes.", Choices: names(root, "rm/resources", t.Name), Main: true}}
	for _, p := range t.Parameters {
		f := field{Name: p.Name, Meaning: p.About, Main: p.Required || p.Primary}
		if p.Default != nil {
			f.Default = *p.Default
		}
		all = append(all, f)
	}
	return all
}

// addition is a type of child that may be added to an element.
type addition struct {
	Tag     string
	In      string // wrapper element between parent and child; created if it is missing
	Meaning string
}

// additions returns the types of child that may be added to an element.
func (a *agents) additions(ctx context.Context, tag string) (all []addition) {
	rules := conf.Rules()
	find := func(tag string) *conf.Rule {
		if i := slices.IndexFunc(rules, func(r conf.Rule) bool { return r.Element == tag }); i >= 0 {
			return &rules[i]
		}
		return nil
	}
	r := find(tag)
	if r != nil && r.Children != "*" {
		for _, child := range strings.Fields(r.Children) {
			c := find(child)
			switch {
			case c == nil || !slices.Contains(strings.Fields(c.In), tag):
			case len(c.Attrs) == 0:
				all = append(all, addition{c.Children, child, c.Meaning})
			default:
				all = append(all, addition{child, "", c.Meaning})
			}
		}
		return all
	}
	types := a.resources(ctx)
	if r == nil && types.WithOCF(tag).Find(tag) == nil {
		return nil
	}
	for _, t := range types {
		if t.Name != "service" && t.Name != "vm" || tag == "resources" {
			all = append(all, addition{t.Name, "", cmp.Or(t.About, t.Name)})
		}
	}
	return all
}
