package readiness

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// networks checks the networks, host interfaces and addresses that the VM's NICs and graphical console
// use.
func (c *vmCheck) networks(ctx context.Context) {
	for _, n := range c.domain.Interfaces {
		switch {
		case n.Source.Network != "":
			c.network(ctx, n.Source.Network)
		case n.Type == "bridge":
			c.link("bridge", n.Source.Bridge)
		case n.Type == "direct":
			c.link("interface", n.Source.Dev)
		}
		c.filters(ctx, n.Filters, map[string]bool{})
	}
	for _, g := range c.domain.Graphics {
		if g.Listen.Network != "" {
			c.network(ctx, g.Listen.Network)
		} else {
			c.consoleAddress(cmp.Or(g.Listen.Address, g.Address))
		}
	}
}

// interfaceDevice checks the host device of a vdpa or user interface. An interface with type="direct" is
// checked by vmCheck.networks.
func (c *vmCheck) interfaceDevice(ctx context.Context, v domxml.Value) {
	switch v.Attr("..", "type") {
	case "vdpa":
		c.file(ctx, "vDPA device", v.Text)
	case "user":
		c.link("interface", v.Text)
	}
}

// existingTap checks that a tap device exists if libvirt does not create it. The carrier is not checked,
// because the device has none until the VM runs.
func (c *vmCheck) existingTap(_ context.Context, v domxml.Value) {
	if name := v.Attr(".", "dev"); v.Text == "no" {
		links, err := c.links()
		if _, ok := links.Named(name); !ok {
			c.require(cmp.Or[error](err, Missing), need("tap device", name), "ip tuntap add "+quote(name)+" mode tap")
		}
	}
}

// listenAddress checks that host is one of this node's IP addresses, and returns the parsed address. It
// returns the zero Addr if host is a name.
func (c *vmCheck) listenAddress(kind, host string) netip.Addr {
	ip, err := netip.ParseAddr(host)
	if err == nil {
		c.require(cachedError(c, "address", ip, func() error { return bindable(ip) }), need(kind, ip.String()), "virsh edit "+quote(c.svc.Name))
	}
	return ip
}

func bindable(ip netip.Addr) error {
	if ip.IsUnspecified() || ip.IsLoopback() {
		return nil
	}
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	switch {
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return Unmet("is not an address of the node")
	case err != nil:
		return err
	}
	return conn.Close()
}

// forward is the <forward> element of a libvirt network.
type forward struct {
	XMLName    xml.Name
	Mode       string `xml:"mode,attr"`
	Interfaces []struct {
		Dev string `xml:"dev,attr"`
	} `xml:"interface"`
}

func (f forward) natted() bool { return f.XMLName.Local != "" && cmp.Or(f.Mode, "nat") == "nat" }

// mayMove reports whether more than one node may run the VM.
func (c *vmCheck) mayMove() bool { return !slices.Contains(c.req.Pinned, c.svc.FullName()) }

// shortestForwardDelay is the kernel's lower limit with STP. libvirt's own networks have it.
const shortestForwardDelay = 2 * time.Second

// network checks that a libvirt network is active, and that its bridge or interface exists. libvirt shows
// a network in bridge mode as active even if the bridge is missing.
func (c *vmCheck) network(ctx context.Context, name string) {
	var def struct {
		Bridge struct {
			Name string `xml:"name,attr"`
		} `xml:"bridge"`
		Forward forward `xml:"forward"`
	}
	o, ok := c.active(ctx, "network", "net", name, c.libvirt.Network)
	switch {
	case !ok || xml.Unmarshal([]byte(o.XML), &def) != nil:
	case def.Bridge.Name != "":
		c.link("bridge", def.Bridge.Name)
		if def.Forward.natted() && c.mayMove() {
			c.add(need("network", name), cluster.Unchecked, "virsh edit "+quote(c.svc.Name)+" # use a bridge that has an uplink",
				causeNatted, name)
		}
	case len(def.Forward.Interfaces) == 1 && def.Forward.Mode != "passthrough":
		// The network attaches VMs to one host interface through macvtap.
		c.link("interface", def.Forward.Interfaces[0].Dev)
	}
}

func (c *vmCheck) link(kind, name string) {
	t := uplinkTarget(kind, name)
	c.use(t)
	links, err := c.links()
	if err != nil {
		c.note(unchecked(t, c.subject, err))
	} else if p := probeLink(links, t); p != nil {
		c.note(p)
	} else if l, _ := links.Named(name); !l.Up {
		c.add(t.Need, cluster.Caution, "ip link set "+quote(name)+" up", causeLinkDown, kind, name)
	} else if kind == "bridge" && l.ForwardDelay > shortestForwardDelay && c.mayMove() {
		c.add(t.Need, cluster.Caution, "ip link set "+quote(name)+" type bridge stp_state 0 # unless it guards against a loop; also in the network configuration, such as bridge.stp no",
			causeSpanningTree, name, 2*l.ForwardDelay.Seconds())
	}
}

// filters checks that the given network filters exist, and recursively the filters that they refer to.
func (c *vmCheck) filters(ctx context.Context, refs []domxml.FilterRef, seen map[string]bool) {
	for _, ref := range refs {
		if seen[ref.Name] {
			continue
		}
		seen[ref.Name] = true
		nested, err := cached(c, "filter", ref, func() ([]domxml.FilterRef, error) {
			var def struct {
				Refs []domxml.FilterRef `xml:"filterref"`
			}
			text, err := c.libvirt.Filter(ctx, ref.Name)
			if err == nil {
				err = xml.Unmarshal([]byte(text), &def)
			}
			return def.Refs, err
		})
		c.require(err, need("network filter", ref.Name), "virsh nwfilter-define FILE")
		c.filters(ctx, nested, seen)
	}
}
