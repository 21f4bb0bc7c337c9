package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/conf"
)

// listAddresses prints the addresses on which QEMU may listen. A secondary address may belong to a service, and
// move during the migration.
const listAddresses = "PATH=$PATH:/usr/sbin:/sbin; ip -o address show up primary -tentative -deprecated"

// route sets the destination of the guest's memory in params, and returns the flags of the migration. `host` is
// the name for which the target's TLS certificate must be valid.
func (t *tunnel) route(ctx context.Context, path conf.MemoryPath, host string, flags libvirt.DomainMigrateFlags, params *libvirt.DomainMigrateParameters) (libvirt.DomainMigrateFlags, error) {
	if !path.Direct {
		params.URISet, params.URI = true, (&url.URL{Scheme: "unix", Path: t.mig}).String()
		return withStreams(len(t.streams), flags, params), nil
	}
	address, err := directAddress(ctx, t.ssh, path.Network)
	if err != nil {
		return 0, err
	}
	literal := address.String()
	if address.Is6() {
		literal = "[" + literal + "]"
	}
	params.URISet, params.URI = true, "tcp://"+literal // the target's libvirtd chooses the port
	params.ListenAddressSet, params.ListenAddress = true, address.String()
	if path.TLS {
		flags |= libvirt.MIGRATE_TLS
		params.TLSDestinationSet, params.TLSDestination = true, host
	}
	// One stream only: QEMU 7.2 can crash if it loses a parallel stream, and here no tunnel absorbs that loss.
	return withStreams(0, flags, params), nil
}

// directAddress returns the target's address in the migration network. It fails unless this node reaches that
// address from the same network.
func directAddress(ctx context.Context, r remote, network netip.Prefix) (netip.Addr, error) {
	shell, ok := r.(interface {
		Output(ctx context.Context, command, stdin string) (string, error)
	})
	if !ok {
		return netip.Addr{}, errors.New("cannot list the target's addresses over this connection")
	}
	list, err := shell.Output(ctx, bourne(listAddresses), "")
	if err != nil {
		return netip.Addr{}, fmt.Errorf("cannot list the target's addresses: %w", err)
	}
	for word := range strings.FieldsSeq(list) {
		if p, err := netip.ParsePrefix(word); err == nil && network.Contains(p.Addr()) {
			return p.Addr(), checkRoute(p.Addr(), network)
		}
	}
	return netip.Addr{}, fmt.Errorf("the target has no address in migration_network %s", network)
}

func checkRoute(to netip.Addr, network netip.Prefix) error {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9))) // sends no packet
	if err != nil {
		return fmt.Errorf("cannot reach %s in migration_network %s: %w", to, network, err)
	}
	defer c.Close()
	if from := c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(); !network.Contains(from) {
		return fmt.Errorf("this node reaches %s from %s, which is not in migration_network %s", to, from, network)
	}
	return nil
}
