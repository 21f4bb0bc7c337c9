package readiness

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
)

// Link is a network interface.
type Link struct {
	Name     string
	Kind     string // bridge, bond, vlan, ...; empty for hardware
	Master   string // the bridge or bond that it belongs to
	Up       bool
	Carrier  bool
	Parent   string // the link on which a macvtap device or a VLAN is based
	AltNames []string
}

// Links are the interfaces of a node.
type Links []Link

// GuestPorts are the kinds of bridge ports that lead to a guest and not to the network.
var GuestPorts = []string{"tun", "tap", "veth", "macvtap"}

// uplinkTarget returns the target for a link. kind is the noun for it in messages, such as "bridge".
func uplinkTarget(kind, name string) Target {
	return Target{Need: cluster.Need{Kind: cluster.NeedUplink, Name: name}, Path: kind}
}

// named returns the link that has the name, or has it as an alternative name.
func (all Links) named(name string) (Link, bool) {
	if i := slices.IndexFunc(all, func(l Link) bool { return l.Name == name || slices.Contains(l.AltNames, name) }); i >= 0 {
		return all[i], true
	}
	return Link{}, false
}

func (all Links) probe(t Target) *Problem {
	name, command := t.Need.Name, "ip link"
	if l, ok := all.named(name); ok {
		return all.LostUplink(l)
	}
	if t.Path == "bridge" {
		command += " add " + quote(name) + " type bridge # also add it, with a port, to the network configuration"
	}
	return &Problem{t.Need, cluster.Blocker, "bridges", t.Path + " " + name + " does not exist", command}
}

// LostUplink returns a problem if the guests on a link cannot reach the network, and nil otherwise. It
// ignores the carrier of a bridge itself, because the ports of running VMs keep that carrier up.
func (all Links) LostUplink(l Link) *Problem {
	lost := func(command, cause string) *Problem {
		return &Problem{uplinkTarget("", l.Name).Need, cluster.Failing, "uplinks", cause + " cannot reach the network", command}
	}
	var uplinks Links
	for _, port := range all {
		if port.Master == l.Name && !slices.Contains(GuestPorts, port.Kind) {
			uplinks = append(uplinks, port)
		}
	}
	switch {
	case l.Kind == "openvswitch":
		// An Open vSwitch bridge is not checked, because only ovs-vsctl knows its ports.
	case l.Kind != "bridge" && !l.Up:
		// A link that is down has no known carrier. libvirt sets it up when it starts or resumes a guest on it.
		carriesGuest := func(o Link) bool { return o.Kind == "macvtap" && o.Parent == l.Name && o.Up }
		if slices.ContainsFunc(all, carriesGuest) {
			return lost("ip link set "+quote(l.Name)+" up", "interface "+l.Name+" is down, so VMs on it")
		}
	case l.Kind != "bridge" && !l.Carrier:
		return lost("ip link show "+quote(l.Name)+" # check the cable and the switch port", "interface "+l.Name+" has no carrier, so VMs on it")
	case l.Kind != "bridge", len(uplinks) == 0:
	case !l.Up:
		return lost("ip link set "+quote(l.Name)+" up", "bridge "+l.Name+" is down, so VMs on it")
	case !slices.ContainsFunc(uplinks, func(port Link) bool { return port.Carrier }):
		return lost("ip link show master "+quote(l.Name)+" # check the cable and the switch port",
			fmt.Sprintf("%s, the uplink of bridge %s, has no carrier, so VMs on this bridge", uplinks[0].Name, l.Name))
	}
	return nil
}

// readLinks lists the network interfaces through rtnetlink(7), because sysfs does not show the kind of a
// link.
func readLinks() (all Links, err error) {
	dump, err := syscall.NetlinkRIB(unix.RTM_GETLINK, unix.AF_UNSPEC)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseNetlinkMessage(dump)
	names, masters, parents := map[string]string{}, []string{}, []string{} // interface indexes are kept as raw bytes
	for _, m := range messages {
		if m.Header.Type != unix.RTM_NEWLINK || len(m.Data) < unix.SizeofIfInfomsg {
			continue
		}
		index, flags, attributes := m.Data[4:8], binary.NativeEndian.Uint32(m.Data[8:]), m.Data[unix.SizeofIfInfomsg:]
		l := Link{Name: unix.ByteSliceToString(netlinkAttribute(attributes, unix.IFLA_IFNAME)),
			Kind: unix.ByteSliceToString(netlinkAttribute(netlinkAttribute(attributes, unix.IFLA_LINKINFO), unix.IFLA_INFO_KIND)),
			Up:   flags&unix.IFF_UP != 0, Carrier: flags&unix.IFF_LOWER_UP != 0}
		for alt := range netlinkAttributes(netlinkAttribute(attributes, unix.IFLA_PROP_LIST), unix.IFLA_ALT_IFNAME) {
			l.AltNames = append(l.AltNames, unix.ByteSliceToString(alt))
		}
		names[string(index)] = l.Name
		all, masters = append(all, l), append(masters, string(netlinkAttribute(attributes, unix.IFLA_MASTER)))
		parents = append(parents, string(netlinkAttribute(attributes, unix.IFLA_LINK)))
	}
	for i, master := range masters {
		all[i].Master, all[i].Parent = names[master], names[parents[i]]
	}
	return all, err
}

// netlinkAttribute returns the value of the first attribute of a type, or nil.
func netlinkAttribute(b []byte, wanted uint16) []byte {
	for value := range netlinkAttributes(b, wanted) {
		return value
	}
	return nil
}

// netlinkAttributes returns the values of all attributes of a type.
func netlinkAttributes(b []byte, wanted uint16) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(b) >= unix.SizeofRtAttr {
			length := int(binary.NativeEndian.Uint16(b))
			if length < unix.SizeofRtAttr || length > len(b) {
				return
			}
			if binary.NativeEndian.Uint16(b[2:])&^unix.NLA_F_NESTED == wanted && !yield(b[unix.SizeofRtAttr:length]) {
				return
			}
			b = b[min(len(b), (length+3)&^3):]
		}
	}
}
