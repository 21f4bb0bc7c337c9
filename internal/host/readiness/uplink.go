package readiness

import (
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/netlink"
)

// uplinkTarget returns the target for a link. kind is the noun for it in messages, such as "bridge".
func uplinkTarget(kind, name string) Target {
	return Target{Need: cluster.Need{Kind: cluster.NeedUplink, Name: name}, Path: kind}
}

func probeLink(all netlink.Links, t Target) *Problem {
	name, command := t.Need.Name, "ip link"
	if l, ok := all.Named(name); ok {
		return LostUplink(all, l)
	}
	if t.Path == "bridge" {
		command += " add " + quote(name) + " type bridge # also add it, with a port, to the network configuration"
	}
	return &Problem{Need: t.Need, Severity: cluster.Blocker, Check: "bridges", Text: t.Path + " " + name + " does not exist", Command: command}
}

// LostUplink returns a problem if the guests on a link cannot reach the network, and nil otherwise.
func LostUplink(all netlink.Links, l netlink.Link) *Problem {
	lost := func(command, cause, link string) *Problem {
		effect := " on " + link + " cannot reach the network"
		return &Problem{Need: uplinkTarget("", l.Name).Need, Severity: cluster.Failing, Check: "uplinks", Command: command,
			Text: cause + ", so VMs" + effect, TreeText: cause + ", so addresses" + effect}
	}
	switch uplink, dead := all.DeadUplink(l); {
	case l.Kind == "openvswitch":
		// An Open vSwitch bridge is not checked, because only ovs-vsctl knows its ports.
	case l.Kind != "bridge" && !l.Up:
		// A link that is down has no known carrier. libvirt sets it up when it starts or resumes a guest on it.
		carriesGuest := func(o netlink.Link) bool { return o.Kind == "macvtap" && o.Parent == l.Name && o.Up }
		if slices.ContainsFunc(all, carriesGuest) {
			return lost("ip link set "+quote(l.Name)+" up", "interface "+l.Name+" is down", "it")
		}
	case l.Kind != "bridge" && !l.Carrier:
		return lost("ip link show "+quote(l.Name)+" # check the cable and the switch port", "interface "+l.Name+" has no carrier", "it")
	case !l.Up && len(all.Uplinks(l)) > 0:
		return lost("ip link set "+quote(l.Name)+" up", "bridge "+l.Name+" is down", "it")
	case dead:
		return lost("ip link show master "+quote(uplink.Master)+" # check the cable and the switch port",
			fmt.Sprintf("%s, the uplink of bridge %s, has no carrier", uplink.Name, uplink.Master), "this bridge")
	}
	return nil
}
