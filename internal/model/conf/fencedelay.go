package conf

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// ChosenWinner returns the node of a pair that its peer fences after a longer delay, or 0 if there is none.
func (c *Config) ChosenWinner() cluster.NodeID {
	if len(c.Nodes) != 2 {
		return 0
	}
	switch a, b := c.fenceDelay(c.Nodes[0]), c.fenceDelay(c.Nodes[1]); {
	case a > b:
		return c.Nodes[0].ID
	case b > a:
		return c.Nodes[1].ID
	}
	return 0
}

// fenceDelay returns the seconds that the devices of a node's first method wait before they fence it.
func (c *Config) fenceDelay(n Node) (seconds int) {
	if len(n.Fence) == 0 {
		return 0
	}
	for _, d := range n.Fence[0].Devices {
		seconds += max(atoi(c.deviceAttr(d, "delay")), 0)
	}
	return seconds
}

// deviceAttr returns the value that the agent of a <device> receives for an attribute with one of the given names.
func (c *Config) deviceAttr(d Device, names ...string) (value string) {
	attrs := d.Attrs
	if i := slices.IndexFunc(c.FenceDevices, func(fd FenceDevice) bool { return fd.Name == d.Name }); i >= 0 {
		attrs = slices.Concat(d.Attrs, c.FenceDevices[i].Attrs)
	}
	for _, a := range attrs {
		if slices.Contains(names, a.Key) {
			value = a.Value
		}
	}
	return value
}
