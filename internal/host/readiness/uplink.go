package readiness

import (
	"context"
	"regexp"
	"slices"
	"strings"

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
// Comments do not count, and neither does a word in a path or an address.
var addsPort = regexp.MustCompile(`(?m)^(?:[^#\n]|[^\s#]#)*?(?:` +
	`\bset\b[^\n]*?[\s"']master["']?[\s,]|[\s"']addif["']?[\s,]|(?:^|[\s"'(;&|=]|bin/)(?:ifup|nmcli)(?:$|[\s"']))`)

// noteWiring reports which links have an uplink. No link is known to lack one if a libvirt hook may add the port when a
// guest starts.
func (r *round) noteWiring(hooks []string) {
	all, _ := r.links() // the check of each VM reports the error
	hooked := slices.ContainsFunc(hooks, func(file string) bool { return addsPort.MatchString(strings.ReplaceAll(attribute(file), "\\\n", " ")) })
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

// Advisory reports whether a problem can be what the administrator intends.
func (p Problem) Advisory() bool { return p.Cause == causeHotpluggedCard.kind }

// hotplugged reports the network cards of a running VM that its definition lacks.
func (c *vmCheck) hotplugged(live *domxml.Domain) {
	var extra []string
	for _, n := range live.Interfaces {
		same := func(o domxml.Interface) bool { return strings.EqualFold(o.MAC.Address, n.MAC.Address) }
		if !slices.ContainsFunc(c.domain.Interfaces, same) {
			extra = append(extra, n.MAC.Address)
		}
	}
	for _, n := range c.domain.Interfaces {
		if n.MAC.Address == "" && len(extra) > 0 { // libvirt has chosen the address, and lists hot-plugged cards last
			extra = extra[1:]
		}
	}
	for _, address := range extra {
		c.add(need("network card", address), cluster.Caution, "virsh edit "+quote(c.svc.Name)+" # add the card if the change is permanent", causeHotpluggedCard, address)
	}
}

// unplugged returns the problem of an interface in live XML whose device has left its bridge or has vanished, or nil.
// A tap that an administrator has moved to another bridge has none.
func unplugged(all netlink.Links, n domxml.Interface) *Problem {
	name, bridge := n.Target.Dev, n.Source.Bridge
	lost := func(command string, why cause, from string) *Problem {
		return why.problem(uplinkTarget("", name).Need, cluster.Failing, "uplinks", command, name, from)
	}
	device, exists := all.Named(name)
	named, _ := all.Named(bridge)
	kernelBridge := bridge != "" && n.VirtualPort.Type == "" && (named.Kind == "bridge" || named.Name == "")
	switch {
	case name == "" || n.Link.State == "down":
	case n.Type == "direct" && !exists:
		return lost("clusvcadm --migrate VM # or detach and attach the interface", causeTapDeleted, n.Source.Dev)
	case kernelBridge && exists && device.Master == "":
		return lost("ip link set "+quote(name)+" master "+quote(bridge), causeTapUnplugged, bridge)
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
	return causeNoLink.problem(t.Need, cluster.Blocker, "bridges", command, t.Path, name)
}

// LostUplink returns a problem if the guests on a link cannot reach the network, and nil otherwise.
func LostUplink(all netlink.Links, l netlink.Link) *Problem {
	lost := func(command string, why cause, values ...any) *Problem {
		p := why.problem(uplinkTarget("", l.Name).Need, cluster.Failing, "uplinks", command, append(values, "VMs")...)
		p.TreeText = why.text(append(values, "addresses")...)
		return p
	}
	switch uplink, dead := all.DeadUplink(l); {
	case l.Kind == "openvswitch":
		// An Open vSwitch bridge is not checked, because only ovs-vsctl knows its ports.
	case l.Kind != "bridge" && !l.Up:
		// A link that is down has no known carrier. libvirt sets it up when it starts or resumes a guest on it.
		carriesGuest := func(o netlink.Link) bool { return o.Kind == "macvtap" && o.Parent == l.Name && o.Up }
		if slices.ContainsFunc(all, carriesGuest) {
			return lost("ip link set "+quote(l.Name)+" up", causeUplinkDown, "interface", l.Name)
		}
	case l.Kind != "bridge" && !l.Carrier:
		return lost("ip link show "+quote(l.Name)+" # check the cable and the switch port", causeNoCarrier, l.Name)
	case !l.Up && len(all.Uplinks(l)) > 0:
		return lost("ip link set "+quote(l.Name)+" up", causeUplinkDown, "bridge", l.Name)
	case dead:
		return lost("ip link show master "+quote(uplink.Master)+" # check the cable and the switch port",
			causeDeadUplink, uplink.Name, uplink.Master)
	}
	return nil
}
