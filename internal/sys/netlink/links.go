// Package netlink lists the network interfaces, and finds the uplinks of bridges.
package netlink

import (
	"encoding/binary"
	"iter"
	"regexp"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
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
	Index    int
	Address  string // the raw hardware address
	// Foreign is set if the link's peer or parent is in another network namespace.
	Foreign bool
	// ForwardDelay is the time of each of the two states in which the kernel's STP blocks a new port of a bridge. It
	// is 0 without that STP.
	ForwardDelay time.Duration
}

// Links are the interfaces of a node.
type Links []Link

// GuestPorts are the kinds of bridge ports that lead to a guest and not to the network.
var GuestPorts = []string{"tun", "tap", "veth", "macvtap"}

// Named returns the link that has the name, or has it as an alternative name.
func (all Links) Named(name string) (Link, bool) {
	if i := slices.IndexFunc(all, func(l Link) bool { return l.Name == name || slices.Contains(l.AltNames, name) }); i >= 0 {
		return all[i], true
	}
	return Link{}, false
}

// Uplinks returns the ports of a bridge that lead to the network. In a container, the network card is a veth.
func (all Links) Uplinks(bridge Link) (uplinks Links) {
	for _, port := range all {
		if bridge.Kind == "bridge" && port.Master == bridge.Name && port.leadsOut() {
			uplinks = append(uplinks, port)
		}
	}
	return uplinks
}

func (l Link) leadsOut() bool {
	return !slices.Contains(GuestPorts, l.Kind) || l.Kind == "veth" && cardName.MatchString(l.Name)
}

var cardName = regexp.MustCompile(`^(eth|host)\d+$`)

// DeadUplink returns an uplink of a bridge, or of the bridge below a VLAN, and reports that none has a carrier. The
// bridge's own carrier proves nothing, because the port of any guest keeps it up.
func (all Links) DeadUplink(l Link) (Link, bool) {
	if l.Kind == "vlan" {
		l, _ = all.Named(l.Parent)
	}
	uplinks := all.Uplinks(l)
	if len(uplinks) == 0 || slices.ContainsFunc(uplinks, func(port Link) bool { return port.Carrier }) {
		return Link{}, false
	}
	return uplinks[0], true
}

// Read lists the network interfaces through rtnetlink(7), because sysfs does not show the kind of a
// link.
func Read() (all Links, err error) {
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
		info := netlinkAttribute(attributes, unix.IFLA_LINKINFO)
		l := Link{Name: unix.ByteSliceToString(netlinkAttribute(attributes, unix.IFLA_IFNAME)),
			Kind: unix.ByteSliceToString(netlinkAttribute(info, unix.IFLA_INFO_KIND)),
			Up:   flags&unix.IFF_UP != 0, Carrier: flags&unix.IFF_LOWER_UP != 0,
			Index: int(binary.NativeEndian.Uint32(index)), Address: string(netlinkAttribute(attributes, unix.IFLA_ADDRESS)),
			Foreign: netlinkAttribute(attributes, unix.IFLA_LINK_NETNSID) != nil}
		if l.Kind == "bridge" {
			l.ForwardDelay = forwardDelay(netlinkAttribute(info, unix.IFLA_INFO_DATA))
		}
		for alt := range netlinkAttributes(netlinkAttribute(attributes, unix.IFLA_PROP_LIST), unix.IFLA_ALT_IFNAME) {
			l.AltNames = append(l.AltNames, unix.ByteSliceToString(alt))
		}
		names[string(index)] = l.Name
		all, masters = append(all, l), append(masters, string(netlinkAttribute(attributes, unix.IFLA_MASTER)))
		parents = append(parents, string(netlinkAttribute(attributes, unix.IFLA_LINK)))
	}
	for i, master := range masters {
		all[i].Master = names[master]
		if !all[i].Foreign {
			all[i].Parent = names[parents[i]]
		}
	}
	return all, err
}

// forwardDelay reads Link.ForwardDelay from the attributes of a bridge.
func forwardDelay(bridge []byte) time.Duration {
	const kernelSTP = 1 // 2 is a daemon such as mstpd, which knows edge ports
	state, delay := netlinkAttribute(bridge, unix.IFLA_BR_STP_STATE), netlinkAttribute(bridge, unix.IFLA_BR_FORWARD_DELAY)
	if len(state) < 4 || len(delay) < 4 || binary.NativeEndian.Uint32(state) != kernelSTP {
		return 0
	}
	return time.Duration(binary.NativeEndian.Uint32(delay)) * 10 * time.Millisecond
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
