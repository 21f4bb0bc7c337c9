package conf

import (
	"path"
	"slices"
	"strings"
)

// bmcAgents lists the name prefixes of the fence agents that use the node's own BMC.
var bmcAgents = []string{"fence_ipmilan", "fence_idrac", "fence_drac", "fence_ilo", "fence_imm", "fence_rsa", "fence_rsb", "fence_redfish", "fence_amt"}

// IsBMC reports whether a fence agent uses the node's own BMC.
func IsBMC(agent string) bool {
	return slices.ContainsFunc(bmcAgents, func(name string) bool { return strings.HasPrefix(path.Base(agent), name) })
}

// ipmiAgents are the names of fence_ipmilan, without the prefix "fence_".
var ipmiAgents = []string{"ipmilan", "ipmilanplus", "idrac", "imm", "ilo3", "ilo4", "ilo5"}

// UsesIPMI reports whether a fence agent is fence_ipmilan, under any of its names.
func UsesIPMI(agent string) bool {
	return slices.Contains(ipmiAgents, strings.TrimPrefix(path.Base(agent), "fence_"))
}

// Resolve returns the devices of a method, each with its agent and all attributes in the order that the agent gets.
func (c *Config) Resolve(m FenceMethod) (all []FenceDevice) {
	for _, d := range m.Devices {
		fd := FenceDevice{Name: d.Name, Attrs: d.Attrs}
		if i := slices.IndexFunc(c.FenceDevices, func(fd FenceDevice) bool { return fd.Name == d.Name }); i >= 0 {
			fd.Agent, fd.Attrs = c.FenceDevices[i].Agent, slices.Concat(d.Attrs, c.FenceDevices[i].Attrs)
		}
		all = append(all, fd)
	}
	return all
}

// ReliesOnWatchdog reports whether fence_watchdog could fence a node that has a watchdog device.
func (c *Config) ReliesOnWatchdog(n Node) bool {
	return len(c.Nodes) > 1 && !c.TwoNode && slices.ContainsFunc(n.Fence, func(m FenceMethod) bool { return c.KindOf(m) == FenceWatchdog })
}

// FencedOnlyByWatchdog returns the names of the nodes whose fence methods all use fence_watchdog.
func (c *Config) FencedOnlyByWatchdog() (names []string) {
	for _, n := range c.Nodes {
		hasOther := slices.ContainsFunc(n.Fence, func(m FenceMethod) bool { return c.KindOf(m) != FenceWatchdog })
		if len(c.Nodes) > 1 && len(n.Fence) > 0 && !hasOther {
			names = append(names, n.Name)
		}
	}
	return names
}

// UsesBMC reports whether a fence method depends on the node's BMC.
func (c *Config) UsesBMC(m FenceMethod) bool {
	return slices.ContainsFunc(c.FenceDevices, func(fd FenceDevice) bool {
		used := slices.ContainsFunc(m.Devices, func(d Device) bool { return d.Name == fd.Name })
		return used && IsBMC(fd.Agent)
	})
}

// FencedOnlyByBMC reports whether every fence method of a node needs its BMC, which loses power with the node.
// It is false in a cluster of one node, which is never fenced.
func (c *Config) FencedOnlyByBMC(n Node) bool {
	independent := slices.ContainsFunc(n.Fence, func(m FenceMethod) bool { return len(m.Devices) > 0 && !c.UsesBMC(m) })
	return len(c.Nodes) > 1 && !independent && slices.ContainsFunc(n.Fence, c.UsesBMC)
}

// BMCAddresses returns the addresses or host names of the BMCs that fence a node.
func (c *Config) BMCAddresses(n Node) (addresses []string) {
	for _, m := range n.Fence {
		for _, d := range m.Devices {
			if address := c.deviceAttr(d, "ip", "ipaddr"); address != "" && c.UsesBMC(FenceMethod{Devices: []Device{d}}) {
				addresses = append(addresses, address)
			}
		}
	}
	return addresses
}
