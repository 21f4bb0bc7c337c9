package conf

import "slices"

// Missing returns the changes from `base` to `changed` that another configuration lacks.
func Missing(base, changed, other *Document) []Change {
	needed := Diff(other, changed)
	return slices.DeleteFunc(Diff(base, changed), func(c Change) bool { return !slices.Contains(needed, c) })
}

// IsOlderThan reports whether d is an earlier version of the same cluster's configuration.
func (d *Document) IsOlderThan(other *Document) bool {
	name, _ := d.Root().Attr("name")
	otherName, _ := other.Root().Attr("name")
	version, _ := d.Root().Attr("config_version")
	otherVersion, _ := other.Root().Attr("config_version")
	return name == otherName && Atoi(version) < Atoi(otherVersion)
}

// DropsFencing reports whether c lacks a fence device, or its use for a node, that was added from `base` to `active`.
func (c *Config) DropsFencing(base, active *Config) bool {
	before, after := base.fenceUses(), c.fenceUses()
	return slices.ContainsFunc(active.fenceUses(), func(u fenceUse) bool { return !slices.Contains(before, u) && !slices.Contains(after, u) })
}

// fenceUse is the definition of a fence device if node is empty, and otherwise its use.
type fenceUse struct{ node, device string }

func (c *Config) fenceUses() (uses []fenceUse) {
	for _, d := range c.FenceDevices {
		uses = append(uses, fenceUse{device: d.Name})
	}
	for _, n := range c.Nodes {
		for _, m := range n.Fence {
			for _, d := range m.Devices {
				uses = append(uses, fenceUse{n.Name, d.Name})
			}
		}
	}
	return uses
}
