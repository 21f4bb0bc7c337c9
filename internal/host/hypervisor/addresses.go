package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

const (
	addressQuery = "/addresses" // key that serializes the libvirt calls of Addresses; see screenshotQuery
	// maxAddresses limits the addresses of one interface, because the guest decides how many it announces.
	maxAddresses = 16
)

// Addresses returns the IP addresses of a running domain, from the DHCP leases of libvirt's networks and the
// host's ARP table. It asks neither QEMU nor the guest agent.
func (h *Host) Addresses(ctx context.Context, name string) (cluster.VMAddresses, error) {
	return query(ctx, h.at(name)[0], addressQuery, withDomain(name, func(d *libvirt.Domain) (cluster.VMAddresses, error) {
		leased, leaseErr := d.ListAllInterfaceAddresses(libvirt.DOMAIN_INTERFACE_ADDRESSES_SRC_LEASE)
		seen, arpErr := neighbors(d)
		found := addressesByMAC(append(leased, seen...))
		if len(found) > 0 { // one source is enough
			return found, nil
		}
		return found, errors.Join(unwrapLibvirt(leaseErr), unwrapLibvirt(arpErr))
	}))
}

// neighbors returns the entries of the host's ARP table that belong to a domain. libvirt's own ARP source is
// unusable: libvirt 9.0 fails on current kernels with "wrong nlmsg len".
func neighbors(d *libvirt.Domain) ([]libvirt.DomainInterface, error) {
	definition, err := d.GetXMLDesc(0)
	if err != nil {
		return nil, err
	}
	table, err := os.ReadFile("/proc/net/arp")
	return arpEntries(string(table), domxml.InterfacesOf(definition)), err
}

// arpEntries returns the resolved entries for some interfaces from the text of /proc/net/arp (proc_net(5)).
func arpEntries(table string, interfaces []cluster.VMInterface) (found []libvirt.DomainInterface) {
	for line := range strings.Lines(table) {
		var address, hardware, mac string
		var flags int
		if _, err := fmt.Sscan(line, &address, &hardware, &flags, &mac); err != nil {
			continue // the heading
		}
		const complete = 0x2 // ATF_COM
		if flags&complete != 0 && slices.ContainsFunc(interfaces, func(i cluster.VMInterface) bool { return i.MAC == mac }) {
			found = append(found, libvirt.DomainInterface{Hwaddr: mac, Addrs: []libvirt.DomainIPAddress{{Addr: address}}})
		}
	}
	return found
}

func addressesByMAC(interfaces []libvirt.DomainInterface) cluster.VMAddresses {
	found := cluster.VMAddresses{}
	for _, i := range interfaces {
		mac := strings.ToLower(i.Hwaddr)
		for _, a := range i.Addrs {
			if len(found[mac]) < maxAddresses && !slices.Contains(found[mac], a.Addr) {
				found[mac] = append(found[mac], a.Addr)
			}
		}
	}
	return found
}
