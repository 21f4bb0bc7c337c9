package readiness

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/netlink"
)

func (n Node) readLinks() (netlink.Links, error) {
	if n.Links != nil {
		return n.Links()
	}
	return netlink.Read()
}

// addsPort matches the commands with which a script adds a port to a bridge.
var addsPort = regexp.MustCompile(`\b(master|addif|ifup|nmcli)\b`)

// noteWiring reports which links have an uplink. No link is known to lack one if a libvirt hook may add the port when a
// guest starts.
func (r *round) noteWiring(hooks []string) {
	all, _ := r.links() // the check of each VM reports the error
	hooked := slices.ContainsFunc(hooks, func(file string) bool { return addsPort.MatchString(attribute(file)) })
	for _, l := range all {
		switch wiring := all.Wiring(l); {
		case wiring == netlink.Wired:
			r.report.Wired = append(append(r.report.Wired, l.Name), l.AltNames...)
		case wiring == netlink.Portless && !hooked:
			r.report.Portless = append(append(r.report.Portless, l.Name), l.AltNames...)
		}
	}
}

// plugged reports the interfaces of a running VM that have lost their connection inside the host. A restart of the
// host's network does that.
func (c *vmCheck) plugged(ctx context.Context, live *domxml.Domain) {
	links, _ := c.links()
	if !slices.ContainsFunc(live.Interfaces, func(n domxml.Interface) bool { return unplugged(links, n) != nil }) {
		return
	}
	// The guest may have started since the links were read, or may be stopping. Only an interface that it still
	// has after a new reading counts.
	links, err := c.readLinks()
	after, _ := c.liveDocument(ctx)
	if err != nil || after == nil || after.ID != live.ID {
		return
	}
	for _, n := range after.Interfaces {
		if slices.ContainsFunc(live.Interfaces, func(before domxml.Interface) bool { return before.Target == n.Target }) {
			c.note(unplugged(links, n))
		}
	}
}

// unplugged returns the problem of an interface in live XML whose device has left its bridge or has vanished, or nil.
// A tap that an administrator has moved to another bridge has none.
func unplugged(all netlink.Links, n domxml.Interface) *Problem {
	name, bridge := n.Target.Dev, n.Source.Bridge
	lost := func(command, cause string) *Problem {
		return &Problem{Need: uplinkTarget("", name).Need, Severity: cluster.Failing, Check: "uplinks", Command: command,
			Text: cause + ", so the guest cannot reach the network"}
	}
	device, exists := all.Named(name)
	named, _ := all.Named(bridge)
	kernelBridge := bridge != "" && n.VirtualPort.Type == "" && (named.Kind == "bridge" || named.Name == "")
	switch {
	case name == "" || n.Link.State == "down":
	case n.Type == "direct" && !exists:
		return lost("clusvcadm --migrate VM # or detach and attach the interface", name+" has been deleted together with interface "+n.Source.Dev)
	case kernelBridge && exists && device.Master == "":
		return lost("ip link set "+quote(name)+" master "+quote(bridge), name+" has left bridge "+bridge)
	}
	return nil
}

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
