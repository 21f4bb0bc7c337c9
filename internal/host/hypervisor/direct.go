package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// listAddresses prints the addresses on which QEMU may listen. A secondary address may belong to a service, and
// move during the migration.
const listAddresses = "PATH=$PATH:/usr/sbin:/sbin; ip -o address show up primary -tentative -deprecated"

const (
	qemuConf  = "/etc/libvirt/qemu.conf"
	listPorts = "grep -s '^[[:space:]]*migration_port_m' " + qemuConf + " || true"
	knockTime = 5 * time.Second // allows for two lost packets
	// sparePorts is the size of a port range whose last port is taken to be unused. libvirt takes the lowest free one.
	sparePorts = 16
)

// endpoint is where the target's QEMU may listen for a direct connection.
type endpoint struct {
	address     netip.Addr
	first, last uint16 // libvirt's migration ports
}

func (e endpoint) contains(a netip.AddrPort) bool {
	return a.Addr() == e.address && e.first <= a.Port() && a.Port() <= e.last
}

// knock returns an error unless the target answers on a migration port, normally with a refusal. It skips a small
// range, because a waiting QEMU would mistake the connection for its migration.
func (e endpoint) knock(ctx context.Context) error {
	if int(e.last)-int(e.first)+1 < sparePorts {
		return nil
	}
	if err := e.connect(ctx, e.last); !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	return nil
}

func (e endpoint) connect(ctx context.Context, port uint16) error {
	c, err := (&net.Dialer{Timeout: knockTime}).DialContext(ctx, "tcp", netip.AddrPortFrom(e.address, port).String())
	if err != nil {
		err = fmt.Errorf("cannot reach %s; open TCP ports %d to %d in its firewall: %w", e.address, e.first, e.last, err)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
		return noPath{err}
	}
	return c.Close()
}

// noPath is an error of a direct path whose network does not reach the target.
type noPath struct{ error }

func (e noPath) Unwrap() error { return e.error }

// mayTunnel reports whether SSH replaces a direct path that has failed. That needs a second cluster link, which shows
// that migrations should outlast the loss of a network.
func mayTunnel(err error, dialer *ssh.Dialer, node string) bool {
	return errors.As(err, new(noPath)) && len(linkNames(dialer, node)) > 0
}

// dropsPackets returns an error if a knock times out. libvirtd connects without a timeout, so dropped packets would
// block it for two minutes. Other errors do not.
func (e endpoint) dropsPackets(ctx context.Context) error {
	err := e.knock(ctx)
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return err
	}
	return nil
}

// qemuSetting returns the value of a scalar in the text of qemu.conf, or "".
func qemuSetting(text, key string) (value string) {
	for line := range strings.Lines(text) {
		if name, rest, _ := strings.Cut(line, "="); strings.TrimSpace(name) == key {
			rest, _, _ = strings.Cut(rest, "#")
			value = strings.Trim(strings.TrimSpace(rest), `"'`)
		}
	}
	return value
}

// streamsFor returns the number of SSH streams for a VM whose options ask for `wanted`.
func (h *Host) streamsFor(svc conf.Service, wanted int) int {
	if !svc.VM.Memory.Direct {
		return wanted
	}
	if wanted > 1 {
		h.note(svc.Name, "migrating in one stream despite migrate_options, because QEMU can crash if it loses a parallel stream of the direct path")
	}
	return 1
}

// chooseRoute is tunnel.route with a fallback from the direct path to SSH. It reports any detour to the job.
func (h *Host) chooseRoute(ctx context.Context, t *tunnel, j *job, svc conf.Service, to ssh.Destination, flags libvirt.DomainMigrateFlags,
	params *libvirt.DomainMigrateParameters) (libvirt.DomainMigrateFlags, error) {
	detour := ""
	if conn, ok := t.ssh.(*ssh.Conn); ok {
		detour = conn.Detour()
	}
	t.twoLinks = svc.VM.Memory.Direct && len(linkNames(h.dialer, to.Node)) > 0
	routed, err := t.route(ctx, svc.VM.Memory, to.Host, flags, params)
	if mayTunnel(err, h.dialer, to.Node) {
		h.note(svc.Name, "migrating through SSH, because the direct path fails: "+err.Error())
		j.tunnelled, detour = true, cmp.Or(detour, to.Host)
		routed, err = t.route(ctx, conf.MemoryPath{}, to.Host, flags, params)
	}
	if err == nil && detour != "" && j.progress != nil {
		j.progress(cluster.Progress{Detour: detour})
	}
	return routed, err
}

// route sets the destination of the guest's memory in params, and returns the flags of the migration. `host` is
// the name for which the target's TLS certificate must be valid.
func (t *tunnel) route(ctx context.Context, path conf.MemoryPath, host string, flags libvirt.DomainMigrateFlags, params *libvirt.DomainMigrateParameters) (libvirt.DomainMigrateFlags, error) {
	if !path.Direct {
		params.URISet, params.URI = true, (&url.URL{Scheme: "unix", Path: t.mig}).String()
		return withStreams(len(t.streams), flags, params), nil
	}
	e, err := directEndpoint(ctx, t.ssh, path.Network)
	if err != nil {
		return 0, err
	}
	check := e.dropsPackets
	if t.twoLinks { // SSH is better than an attempt that may fail
		check = e.knock
	}
	if err := check(ctx); err != nil {
		return 0, err
	}
	t.direct = e
	address := e.address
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

// directEndpoint returns the target's ports and its address in the migration network. It fails unless this node reaches that
// address from the same network.
func directEndpoint(ctx context.Context, r remote, network netip.Prefix) (endpoint, error) {
	shell, ok := r.(interface {
		Output(ctx context.Context, command, stdin string) (string, error)
	})
	if !ok {
		return endpoint{}, errors.New("cannot list the target's addresses over this connection")
	}
	list, err := shell.Output(ctx, ssh.Script(listAddresses+" && { "+listPorts+"; }"), "")
	if err != nil {
		return endpoint{}, fmt.Errorf("cannot list the target's addresses: %w", err)
	}
	port := func(key string, standard uint16) uint16 {
		n, _ := strconv.ParseUint(qemuSetting(list, key), 10, 16)
		return cmp.Or(uint16(n), standard)
	}
	for word := range strings.FieldsSeq(list) {
		if p, err := netip.ParsePrefix(word); err == nil && network.Contains(p.Addr()) {
			return endpoint{p.Addr(), port("migration_port_min", 49152), port("migration_port_max", 49215)}, checkRoute(p.Addr(), network)
		}
	}
	return endpoint{}, noPath{fmt.Errorf("the target has no address in migration_network %s", network)}
}

func checkRoute(to netip.Addr, network netip.Prefix) error {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9))) // sends no packet
	if err != nil {
		return noPath{fmt.Errorf("cannot reach %s in migration_network %s: %w", to, network, err)}
	}
	defer c.Close()
	if from := c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(); !network.Contains(from) {
		return noPath{fmt.Errorf("this node reaches %s from %s, which is not in migration_network %s", to, from, network)}
	}
	return nil
}
