package netlink

import "testing"

func TestWiring(t *testing.T) {
	port := func(name, kind string) Link { return Link{Name: name, Kind: kind, Master: "br0"} }
	trunk := Link{Name: "trunk", Kind: "bridge"}
	for name, c := range map[string]struct {
		others Links
		want   Wiring
	}{
		"no port":                     {nil, Portless},
		"guests":                      {Links{port("vnet3", "tun"), {Name: "web0", Kind: "tun", Master: "br0", Address: "\xfe\x54\x00abc"}}, Portless},
		"a container":                 {Links{{Name: "veth1a2b", Kind: "veth", Master: "br0", Foreign: true}}, Portless},
		"a card without a carrier":    {Links{port("enp3s0", ""), port("vnet0", "tun")}, Wired},
		"the card of a container":     {Links{{Name: "eth0", Kind: "veth", Master: "br0", Foreign: true}}, Wired},
		"a bond":                      {Links{port("bond0", "bond")}, Wired},
		"VXLAN":                       {Links{port("vx1", "vxlan")}, Wired},
		"a VPN's tap":                 {Links{port("tap0", "tun")}, Unknown},
		"a veth to another bridge":    {Links{port("patch", "veth")}, Unknown},
		"a dummy":                     {Links{port("none0", "dummy")}, Unknown},
		"Open vSwitch":                {Links{port("ovs0", "openvswitch")}, Unknown},
		"a VLAN":                      {Links{{Name: "eno1.5", Kind: "vlan", Master: "br0", Parent: "eno1"}, {Name: "eno1"}}, Wired},
		"a VLAN on a wired bridge":    {Links{{Name: "trunk.5", Kind: "vlan", Master: "br0", Parent: "trunk"}, trunk, {Name: "eno1", Master: "trunk"}}, Wired},
		"a VLAN on a portless bridge": {Links{{Name: "trunk.5", Kind: "vlan", Master: "br0", Parent: "trunk"}, trunk}, Portless},
		"a cycle":                     {Links{{Name: "br0.5", Kind: "vlan", Master: "br0", Parent: "br0"}}, Unknown},
	} {
		bridge := Link{Name: "br0", Kind: "bridge"}
		if got := append(c.others, bridge).Wiring(bridge); got != c.want {
			t.Errorf("%s: Wiring = %d; want %d", name, got, c.want)
		}
	}
}

func TestLayout(t *testing.T) {
	host := Links{{Index: 1, Name: "br0", Kind: "bridge"}, {Index: 2, Name: "eno1", Master: "br0"}}
	for name, c := range map[string]struct {
		now     Links
		changed bool
	}{
		"a guest starts":          {append(host[:2:2], Link{Index: 3, Name: "vnet0", Kind: "tun", Master: "br0"}), false},
		"its tap is loose":        {append(host[:2:2], Link{Index: 3, Name: "vnet0", Kind: "tun"}), true},
		"the card has left":       {Links{host[0], {Index: 2, Name: "eno1"}}, true},
		"the bridge is recreated": {Links{{Index: 4, Name: "br0", Kind: "bridge"}, host[1]}, true},
	} {
		if changed := c.now.Layout() != host.Layout(); changed != c.changed {
			t.Errorf("%s: the layout has changed: %v; want %v", name, changed, c.changed)
		}
	}
}
