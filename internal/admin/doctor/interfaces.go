package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"fangnetz/internal/host/readiness"
)

// device is a network interface, as `ip -json -details address` tells of it.
type device struct {
	Name   string   `json:"ifname"`
	Link   string   `json:"link"`   // of a VLAN: what it goes over
	Master string   `json:"master"` // bridge or bond that it belongs to
	MTU    int      `json:"mtu"`
	Flags  []string `json:"flags"`
	Info   struct {
		Kind string          `json:"info_kind"` // bridge, bond, vlan, ...; empty: hardware
		Data json.RawMessage `json:"info_data"`
	} `json:"linkinfo"`
	Addresses []struct {
		Local string `json:"local"`
	} `json:"addr_info"`
}

// up reports whether it is on, and has a carrier.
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

// named returns the device of that name, nil when there is none.
func (all interfaces) named(name string) *device {
	for i := range all {
		if all[i].Name == name {
			return &all[i]
		}
	}
	return nil
}

// with returns the device that has an address, nil when none has.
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

// ports are what a bridge or a bond has.
func (all interfaces) ports(master string) (ports []device) {
	for _, d := range all {
		if d.Master == master {
			ports = append(ports, d)
		}
	}
	return ports
}

// below follows a device down to what is plugged in: under a bridge to its port,
// under a VLAN to what it goes over.
func (all interfaces) below(d device) device {
	for range all { // no further than there are devices
		var next *device
		switch d.Info.Kind {
		case "bridge":
			for _, port := range all.ports(d.Name) {
				if !slices.Contains(readiness.GuestPorts, port.Info.Kind) {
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
