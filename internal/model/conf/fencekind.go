package conf

import (
	"path"
	"slices"
	"strings"
)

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
