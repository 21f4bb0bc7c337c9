package lab

import (
	"fmt"
	"strings"
)

// Article is the two-host cluster.conf of the article that the lab reproduces. IPMI fence
// devices replace the article's blade center, and the timeouts are adapted to tests. The <rm>
// section is commented out until the VMs exist.
type Article struct {
	Version  int
	Services bool   // enables the <rm> section
	Password string // of host2's fence device; empty means the correct password
}

// Text returns the contents of cluster.conf. The first host has the fence delay, so it
// survives a fence race.
func (a Article) Text(hosts []*Host) string {
	var nodes, devices strings.Builder
	for _, h := range hosts {
		delay, password := "", PowerPassword
		if h.number == 1 && len(hosts) > 1 {
			delay = ` delay="5"`
		}
		if h.number == 2 && a.Password != "" {
			password = a.Password
		}
		fmt.Fprintf(&nodes, `        <clusternode name="%s" nodeid="%d" votes="1">
            <fence>
                <method name="1">
                    <device name="power-%s"%s/>
                </method>
            </fence>
        </clusternode>
`, h.ClusterName(), h.number, h.Name, delay)
		fmt.Fprintf(&devices, `        <fencedevice agent="fence_ipmilan" ipaddr="%s" login="%s" name="power-%s" passwd="%s" lanplus="1" cipher="3"/>
`, h.PowerAddress(), PowerUser, h.Name, password)
	}
	begin, end, cman := "    <!--\n", "    -->\n", ""
	if a.Services {
		begin, end = "", ""
	}
	if len(hosts) == 2 {
		cman = `    <cman expected_votes="1" two_node="1">
        <multicast addr="225.0.0.250"/>
    </cman>
`
	}
	if len(hosts) > 1 {
		cman += `    <totem token="2000"/>
`
	}
	return fmt.Sprintf(`<?xml version="1.0"?>
<cluster alias="kvmcluster" config_version="%d" name="examplecluster">
    <fence_daemon clean_start="0" post_fail_delay="0" post_join_delay="6"/>
    <clusternodes>
%s    </clusternodes>
%s    <fencedevices>
%s    </fencedevices>
%s%s%s</cluster>
`, a.Version, nodes.String(), cman, devices.String(), begin, services(hosts), end)
}

// services returns the article's <rm> section. Each VM has a preferred host, and runs
// elsewhere only while that host is down. autostart is off, so the administrator's first
// clusvcadm -e starts the VMs.
func services(hosts []*Host) string {
	var domains, vms strings.Builder
	for _, h := range hosts {
		fmt.Fprintf(&domains, `            <failoverdomain name="kvm-node%d" ordered="0" restricted="0">
                <failoverdomainnode name="%s" priority="1"/>
            </failoverdomain>
`, h.number, h.ClusterName())
		fmt.Fprintf(&vms, `        <vm name="vm%d" domain="kvm-node%d" autostart="0"/>
`, h.number, h.number)
	}
	return fmt.Sprintf(`    <rm status_poll_interval="2">
        <failoverdomains>
%s        </failoverdomains>
        <resources/>
%s    </rm>
`, domains.String(), vms.String())
}
