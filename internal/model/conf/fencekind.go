package conf

import (
	"path"
	"slices"
	"strings"
)

// FenceKind says how a fence method keeps a node from the shared data.
type FenceKind int

// The kinds. A method with several devices has the last kind that one of them has.
const (
	FencePower    FenceKind = iota // it switches the node off; also any agent that is not known
	FenceKdump                     // it waits for a message from the node's crash kernel
	FenceWatchdog                  // it waits for the node's own watchdog
	FenceManual                    // it waits for an administrator
	FenceFabric                    // it blocks the node's storage, with a device that some <unfence> names
)

// AgentKind returns the kind that follows from the name of an agent, in any directory. That is never FenceFabric.
func AgentKind(agent string) FenceKind {
	switch path.Base(agent) {
	case "fence_watchdog":
		return FenceWatchdog
	case "fence_manual":
		return FenceManual
	case "fence_kdump":
		return FenceKdump
	}
	return FencePower
}

// BuiltIn reports whether cmand itself is the agent, so that no device can be queried.
func (k FenceKind) BuiltIn() bool { return k == FenceWatchdog || k == FenceManual }

// KindOf returns the kind of a fence method.
func (c *Config) KindOf(m FenceMethod) (kind FenceKind) {
	for _, d := range m.Devices {
		for _, fd := range c.FenceDevices {
			if fd.Name == d.Name {
				kind = max(kind, AgentKind(fd.Agent))
			}
		}
		for _, n := range c.Nodes {
			if slices.ContainsFunc(n.Unfence, func(u Device) bool { return u.Name == d.Name }) {
				return FenceFabric
			}
		}
	}
	return kind
}

// UsesReservations reports whether an agent fences by SCSI reservations.
func UsesReservations(agent string) bool {
	return path.Base(agent) == "fence_scsi" || path.Base(agent) == "fence_mpath"
}

// powerAgents are the agents whose actions off and on are known to switch the node's power, without the prefix
// "fence_". The metadata cannot show that: fence_aws_vpc_net, for example, has the same actions, but its action
// on reconnects a node that is still running.
var powerAgents = strings.Fields(`
	alom amt amt_ws bladecenter cisco_ucs drac drac5 hds_cb hpblade ibmblade idrac ilo ilo2 ilo3 ilo3_ssh ilo4 ilo4_ssh
	ilo5 ilo5_ssh ilo_moonshot ilo_mp ilo_ssh imm intelmodular ipmilan ipmilanplus redfish rsa rsb
	apc apc_snmp cdu cyberpower_ssh eaton_snmp eaton_ssh emerson eps ipdu lindypdu netio powerman raritan raritan_px3
	tripplite_snmp wti
	dummy lpar pve rhevm vbox virsh vmware vmware_rest vmware_soap xenapi`)

// SwitchesPower reports whether an agent is known to switch a node's power.
func SwitchesPower(agent string) bool {
	return slices.Contains(powerAgents, strings.TrimPrefix(path.Base(agent), "fence_"))
}
