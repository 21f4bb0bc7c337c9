package readiness

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// consolePort checks a fixed VNC or SPICE port. libvirt reserves such ports regardless of the listen
// address.
func (c *vmCheck) consolePort(ctx context.Context, v domxml.Value) {
	automatic := v.Attr(".", "autoport") == "yes" && !strings.HasSuffix(v.Path, "@websocket")
	onSocket := v.Attr(".", "socket") != "" || slices.Contains([]string{"socket", "none"}, v.Attr("listen", "type"))
	if !automatic && !onSocket && c.portTaken(ctx, v, "tcp", netip.Addr{}, v.Text) {
		c.add(need("TCP port", v.Text), cluster.Caution, "ss -lnp --tcp sport = "+v.Text, causeDisplayPort, v.Text)
	}
}

// consoleAddress checks the address on which a display listens.
func (c *vmCheck) consoleAddress(host string) {
	ip, err := netip.ParseAddr(host)
	if err == nil && errors.As(cachedError(c, "address", ip, func() error { return bindable(ip) }), new(Unmet)) {
		c.add(need("console listen address", host), cluster.Caution, "virsh edit "+quote(c.svc.Name), causeDisplayAddress, host)
	}
}

func (c *vmCheck) characterPort(ctx context.Context, v domxml.Value) {
	protocol, host := v.Attr("..", "type"), v.Attr(".", "host")
	switch {
	case protocol != "tcp" && protocol != "udp":
	case v.Attr(".", "mode") == "bind":
		c.port(ctx, v, protocol, host, v.Text)
	case protocol == "tcp" && v.Attr("reconnect", "enabled") != "yes":
		// Do not connect as a test, because the server may accept only one connection.
		v.Text = "the TCP server " + host + ":" + v.Text
		c.notChecked(ctx, v)
	}
}

func (c *vmCheck) interfacePort(ctx context.Context, v domxml.Value) {
	if v.Attr("..", "type") == "server" {
		c.port(ctx, v, "tcp", v.Attr(".", "address"), v.Text)
	}
}

// forwardedPorts checks a port range that passt forwards, if it consists of one port. passt starts as
// long as it can bind any port of a range.
func (c *vmCheck) forwardedPorts(ctx context.Context, v domxml.Value) {
	if v.Attr(".", "exclude") != "yes" && cmp.Or(v.Attr(".", "end"), v.Text) == v.Text {
		c.port(ctx, v, v.Attr("..", "proto"), v.Attr("..", "address"), v.Text)
	}
}

// port checks that no other process listens on a port.
func (c *vmCheck) port(ctx context.Context, v domxml.Value, protocol, host, service string) {
	if c.portTaken(ctx, v, protocol, c.listenAddress("listen address", host), service) {
		n := need(strings.ToUpper(protocol)+" port", service)
		c.add(n, cluster.Blocker, "ss -lnp --"+protocol+" sport = "+service, causeInUse, describe(n))
	}
}

// portTaken does not bind the port, because that could make a concurrent start fail.
func (c *vmCheck) portTaken(ctx context.Context, v domxml.Value, protocol string, address netip.Addr, service string) bool {
	port, err := strconv.ParseUint(service, 10, 16)
	// Only a fixed TCP or UDP port is checked. For example, -1 makes libvirt select a free port.
	if err != nil || port == 0 || protocol != "tcp" && protocol != "udp" {
		return false
	}
	conflicts := func(l netip.AddrPort) bool {
		anywhere := !address.IsValid() || address.IsUnspecified() || l.Addr().IsUnspecified()
		return l.Port() == uint16(port) && (anywhere || l.Addr() == address)
	}
	earlier, _ := cached(c, "listeners", protocol, func() ([]netip.AddrPort, error) { return listeners(c.Root, protocol), nil })
	// The listeners are read again because the cached list may include the VM's own QEMU, which may have
	// exited since.
	return slices.ContainsFunc(earlier, conflicts) && !c.holds(ctx, v) && slices.ContainsFunc(listeners(c.Root, protocol), conflicts)
}

// holds reports whether the VM may be running on this node with the port setting v in its live XML, in
// which case its own QEMU uses the port.
func (c *vmCheck) holds(ctx context.Context, v domxml.Value) bool {
	live, known := c.liveDocument(ctx)
	if live == nil {
		return !known
	}
	values, _ := live.Values()
	return slices.ContainsFunc(values, func(o domxml.Value) bool { return kindOf(o.Path) == kindOf(v.Path) && o.Text == v.Text })
}

// listeners returns the bound addresses of a protocol, from /proc/net.
func listeners(root, protocol string) (bound []netip.AddrPort) {
	const listening = "0A"
	for line := range strings.Lines(attribute(root+"/proc/net/"+protocol) + "\n" + attribute(root+"/proc/net/"+protocol+"6")) {
		f := strings.Fields(line) // The fields are: entry number, local address, remote address, state.
		if len(f) < 4 || protocol == "tcp" && f[3] != listening {
			continue
		}
		digits, portDigits, _ := strings.Cut(f[1], ":")
		ip, _ := hex.DecodeString(digits)
		for i := 0; i+4 <= len(ip); i += 4 { // the kernel prints 32-bit words in host byte order
			binary.NativeEndian.PutUint32(ip[i:], binary.BigEndian.Uint32(ip[i:]))
		}
		port, err := strconv.ParseUint(portDigits, 16, 16)
		if address, ok := netip.AddrFromSlice(ip); ok && err == nil {
			bound = append(bound, netip.AddrPortFrom(address.Unmap(), uint16(port)))
		}
	}
	return bound
}
