package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"fangnetz/internal/sys/netlink"
)

// device is a network interface, as reported by `ip -json -details address`.
type device struct {
	Name   string   `json:"ifname"`
	Link   string   `json:"link"`   // parent interface of a VLAN
	Master string   `json:"master"` // bridge or bond that the interface belongs to
	MTU    int      `json:"mtu"`
	Flags  []string `json:"flags"`
	Info   struct {
		Kind string          `json:"info_kind"` // such as bridge, bond or vlan; empty for a physical interface
		Data json.RawMessage `json:"info_data"`
	} `json:"linkinfo"`
	Addresses []struct {
		Local string `json:"local"`
	} `json:"addr_info"`
}

// up reports whether the interface is up and has a carrier.
func (d device) up() bool {
	return slices.Contains(d.Flags, "UP") && slices.Contains(d.Flags, "LOWER_UP")
}

type interfaces []device

func readInterfaces(ctx context.Context, h Host) (interfaces, error) {
	text, err := h.Run(ctx, "ip", "-json", "-details", "address")
	if err != nil {
		return nil, fmt.Errorf("cannot list the network interfaces: %w", err)
	}
	var all interfaces
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		return nil, fmt.Errorf("cannot parse the output of ip: %w", err)
	}
	return all, nil
}

// named returns the device with the given name, or nil.
func (all interfaces) named(name string) *device {
	for i := range all {
		if all[i].Name == name {
			return &all[i]
		}
	}
	return nil
}

// with returns the device that has address a, or nil.
func (all interfaces) with(a netip.Addr) *device {
	for i := range all {
		for _, have := range all[i].Addresses {
			if ip, err := netip.ParseAddr(have.Local); err == nil && ip == a {
				return &all[i]
			}
		}
	}
	return nil
}

// ports returns the member interfaces of a bridge or bond.
func (all interfaces) ports(master string) (ports []device) {
	for _, d := range all {
		if d.Master == master {
			ports = append(ports, d)
		}
	}
	return ports
}

// below returns the lowest device under d, normally a physical interface or a bond. It follows a bridge to
// its uplink port and a VLAN to its parent.
func (all interfaces) below(d device) device {
	// The number of iterations is bounded in case the devices form a cycle.
	for range all {
		var next *device
		switch d.Info.Kind {
		case "bridge":
			for _, port := range all.ports(d.Name) {
				if !slices.Contains(netlink.GuestPorts, port.Info.Kind) {
					next = &port
					break
				}
			}
		case "vlan", "macvlan", "ipvlan":
			next = all.named(d.Link)
		}
		if next == nil {
			return d
		}
		d = *next
	}
	return d
}
