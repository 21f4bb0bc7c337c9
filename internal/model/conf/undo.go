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
