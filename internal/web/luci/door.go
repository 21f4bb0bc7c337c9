package luci

import (
	"net"
	"net/netip"
	"sync"
)

// Limits on open connections. Each one uses about 100 KB, even before a login.
const (
	maxConnections = 2000
	// maxFromNetwork is the limit per IPv4 address or IPv6 /64. It must exceed the limit on consoles
	// (maxStreams), because behind a proxy all requests come from one address.
	maxFromNetwork = maxStreams + 100
)

// door is a listener that limits the open connections, in total and per network. It closes excess connections
// immediately.
type door struct {
	net.Listener
	all, each int

	mu   sync.Mutex
	open map[string]int // open connections by network; no entry if there are none
	sum  int
}

func newDoor(l net.Listener) *door {
	return &door{Listener: l, all: maxConnections, each: maxFromNetwork, open: map[string]int{}}
}

func (d *door) Accept() (net.Conn, error) {
	for {
		c, err := d.Listener.Accept()
		if err != nil {
			return nil, err
		}
		from := networkOf(c.RemoteAddr().String())
		if d.enter(from) {
			return &visitor{Conn: c, leave: sync.OnceFunc(func() { d.leave(from) })}, nil
		}
		c.Close()
	}
}

func (d *door) enter(from string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sum >= d.all || d.open[from] >= d.each {
		return false
	}
	d.sum++
	d.open[from]++
	return true
}

func (d *door) leave(from string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sum--
	if d.open[from]--; d.open[from] == 0 {
		delete(d.open, from)
	}
}

// visitor is a connection that counts against the limits of its listener (type door) until it is closed.
type visitor struct {
	net.Conn
	leave func()
}

func (v *visitor) Close() error {
	defer v.leave()
	return v.Conn.Close()
}

// networkOf returns the range of addresses that a single client is assumed to control: one IPv4 address, or
// an IPv6 /64. address may include a port.
func networkOf(address string) string {
	ip, err := netip.ParseAddr(address)
	if to, perr := netip.ParseAddrPort(address); perr == nil {
		ip, err = to.Addr(), nil
	}
	ip = ip.Unmap().WithZone("")
	if err != nil || ip.Is4() {
		return ip.String()
	}
	network, _ := ip.Prefix(64) // cannot fail for an IPv6 address
	return network.String()
}
