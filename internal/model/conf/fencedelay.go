package conf

import (
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
)

// ChosenWinner returns the node of a pair that its peer fences after a longer delay, or 0 if there is none.
func (c *Config) ChosenWinner() cluster.NodeID {
	if len(c.Nodes) != 2 {
		return 0
	}
	switch a, b := c.FenceDelay(c.Nodes[0]), c.FenceDelay(c.Nodes[1]); {
	case a > b:
		return c.Nodes[0].ID
	case b > a:
		return c.Nodes[1].ID
	}
	return 0
}

// FenceDelay returns how long the devices of a node's first method wait before they fence it. A method with
// fence_kdump is skipped, because it fails for a node that is running.
func (c *Config) FenceDelay(n Node) (delay time.Duration) {
	isKdump := func(d Device) bool {
		return slices.ContainsFunc(c.FenceDevices, func(fd FenceDevice) bool { return fd.Name == d.Name && AgentKind(fd.Agent) == FenceKdump })
	}
	i := slices.IndexFunc(n.Fence, func(m FenceMethod) bool { return !slices.ContainsFunc(m.Devices, isKdump) })
	if i < 0 {
		return 0
	}
	const longest = 24 * 60 * 60
	for _, d := range n.Fence[i].Devices {
		delay += time.Duration(min(max(atoi(c.deviceAttr(d, "delay")), 0), longest)) * time.Second
	}
	return delay
}

// deviceAttr returns the value that the agent of a <device> receives for an attribute with one of the given names.
func (c *Config) deviceAttr(d Device, names ...string) (value string) {
	for _, a := range c.Resolve(FenceMethod{Devices: []Device{d}})[0].Attrs {
		if slices.Contains(names, a.Key) {
			value = a.Value
		}
	}
	return value
}
