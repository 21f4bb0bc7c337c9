package main

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"strings"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// described is the description of a fence agent or resource type, with its options.
type described struct {
	name, about string
	options     []option
}

type option struct {
	name, about string
	required    bool
}

// describe prints one line per entry. If an operand names an entry, it prints only that entry, with all
// its options (docs/dev/rhcs/ccs.md, "Lists and their order").
func (c *command) describe(all []described) {
	asked := len(c.q.operands) > 0
	for _, d := range all {
		if asked && !strings.EqualFold(d.name, c.q.operands[0]) {
			continue
		}
		c.println("%s - %s", d.name, cmp.Or(d.about, noDescription))
		if !asked {
			continue
		}
		for _, required := range []bool{true, false} {
			c.println(map[bool]string{true: "  Required Options:", false: "  Optional Options:"}[required])
			for _, o := range d.options {
				if o.required == required {
					c.println("    %s: %s", o.name, cmp.Or(o.about, noDescription))
				}
			}
		}
		c.println("")
	}
}

const noDescription = "No description available"

// listFenceOptions describes the fence agents that are installed on this host.
func (c *command) listFenceOptions(ctx context.Context, _ string) error {
	names := c.fence.Installed()
	if len(c.q.operands) > 0 {
		names = slices.DeleteFunc(names, func(n string) bool { return n != c.q.operands[0] })
	}
	all := wait.Map(names, 2*runtime.NumCPU(), func(name string) described {
		m, err := c.fence.Metadata(ctx, name)
		if err != nil {
			// A program without valid metadata, such as fence_node, is not a fence agent.
			return described{}
		}
		d := described{name: name, about: m.About}
		for _, p := range m.Parameters {
			if !p.Deprecated {
				d.options = append(d.options, option{p.Name, p.About, p.Required})
			}
		}
		return d
	})
	c.describe(slices.DeleteFunc(all, func(d described) bool { return d.name == "" }))
	return nil
}

// listServiceOptions describes every resource type: service first, vm last.
func (c *command) listServiceOptions(ctx context.Context, _ string) error {
	// If the installed agents cannot be read, only the built-in types are listed.
	agents, _, _ := resource.Known(ctx, c.agents)
	all := []described{describeGroup("service")}
	for _, t := range agents.WithOCF(c.q.operands...) {
		if t.Name != "service" && t.Name != "vm" {
			all = append(all, describeType(t))
		}
	}
	slices.SortFunc(all[1:], func(a, b described) int { return strings.Compare(a.name, b.name) })
	c.describe(append(all, describeGroup("vm")))
	return nil
}

func describeType(t *resource.Type) described {
	d := described{name: t.Name, about: t.About}
	for _, p := range t.Attributes() {
		d.options = append(d.options, option{p.Name, p.About, p.Required || p.Primary})
	}
	return d
}

// describeGroup describes the resource type "service" or "vm". It adds the descriptions and extra attributes
// from cluster.conf(5).
func describeGroup(name string) described {
	d := describeType(builtIn().Find(name))
	r := conf.Rules()[slices.IndexFunc(conf.Rules(), func(r conf.Rule) bool { return r.Element == name })]
	d.about = r.Meaning
	for _, a := range r.Attrs {
		if i := slices.IndexFunc(d.options, func(o option) bool { return o.name == a.Name }); i >= 0 {
			d.options[i].about = a.Meaning
		} else if a.Name != "ref" {
			d.options = append(d.options, option{name: a.Name, about: a.Meaning})
		}
	}
	return d
}
