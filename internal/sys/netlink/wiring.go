package netlink

import (
	"fmt"
	"slices"
	"strings"
)

// Wiring tells whether a link leads beyond its host, whatever its carrier.
type Wiring int

// The kinds of wiring, in the order in which they prevail among the ports of a bridge.
const (
	Portless Wiring = iota // a bridge with no port but those of guests, or a link on such a bridge
	Unknown                // Open vSwitch, a dummy port, or a tap or veth that may be a tunnel
	Wired
)

// maxNesting ends the search in links that are stacked in a cycle.
const maxNesting = 8

// Wiring returns the wiring of a link.
func (all Links) Wiring(l Link) Wiring { return all.wiring(l, maxNesting) }

func (all Links) wiring(l Link, depth int) Wiring {
	switch {
	case depth == 0, l.Kind == "dummy", l.Kind == "openvswitch":
		return Unknown
	case l.Kind == "bridge":
		best := Portless
		for _, port := range all {
			if port.Master == l.Name && !port.ofGuest() {
				best = max(best, all.wiring(port, depth-1))
			}
		}
		return best
	case !l.leadsOut():
		return Unknown
	}
	isStacked := l.Kind == "vlan" || l.Kind == "macvlan"
	if parent, ok := all.Named(l.Parent); ok && isStacked && parent.leadsOut() {
		return all.wiring(parent, depth-1)
	}
	return Wired
}

// Cards returns the cards and bonds below a link, or the link itself if it is not known to be stacked on another.
func (all Links) Cards(l Link) (cards Links) {
	if parent, found := all.Named(l.Parent); found && (l.Kind == "vlan" || l.Kind == "macvlan") {
		return all.Cards(parent)
	}
	for _, uplink := range all.Uplinks(l) {
		cards = append(cards, all.Cards(uplink)...)
	}
	if cards == nil {
		return Links{l}
	}
	return cards
}

// ofGuest reports whether a port is known to lead to a VM or a container. libvirt derives the address of a tap from
// the guest's, which begins with 52:54:00 by default.
func (l Link) ofGuest() bool {
	ofLibvirt := strings.HasPrefix(l.Name, "vnet") || strings.HasPrefix(l.Address, "\xfe\x54\x00")
	return l.Kind == "tun" && ofLibvirt || l.Kind == "macvtap" || l.Foreign && !l.leadsOut()
}

// Layout returns a text that changes when a link of the host is created, deleted, set up or down, or joins or leaves a
// bridge, and when a tap leaves its bridge. The start and stop of a guest do not change it.
func (all Links) Layout() string {
	var lines []string
	for _, l := range all {
		if looseTap := l.Kind == "tun" && l.Master == ""; looseTap || !l.ofGuest() {
			lines = append(lines, fmt.Sprintln(l.Index, l.Name, l.Master, l.Up))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
