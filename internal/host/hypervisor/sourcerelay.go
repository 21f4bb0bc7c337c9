package hypervisor

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
)

// sourceRelay is a connection to this host's libvirtd whose calls pass a filter. Unlike libvirt's own connections, it can
// be closed while a call is in progress.
type sourceRelay struct {
	*conn
	tunnel *tunnel
}

func (h *Host) relaySource(here *conn, name string, filter func(message) error) (*sourceRelay, error) {
	if err := h.makeSocketDir(); err != nil {
		return nil, err
	}
	t := &tunnel{ssh: thisHost{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.virt, _ = socketPaths(h.socketDir, name)
	if err := t.forward(t.virt, localSocket(here.uri), rpcFilter{call: filter}); err != nil {
		t.cancel()
		return nil, fmt.Errorf("cannot listen for the migration: %w", err)
	}
	return &sourceRelay{newConn("qemu+unix:///system?socket="+t.virt, h.limits), t}, nil
}

// close ends the connection. libvirtd then ends a migration job that waits for its next phase, without resuming the guest.
func (r *sourceRelay) close() {
	r.tunnel.close(context.Background(), 0)
	r.conn.Close()
}

// localSocket returns the socket that libvirt's client uses for a URI that conf.Migratable accepts.
func localSocket(uri string) string {
	const modular, monolithic = "/run/libvirt/virtqemud-sock", "/run/libvirt/libvirt-sock"
	var options url.Values
	if u, err := url.Parse(uri); err == nil {
		options = u.Query()
	}
	if options.Has("socket") {
		return options.Get("socket")
	}
	if _, err := os.Stat(modular); err == nil && options.Get("mode") != "legacy" {
		return modular
	}
	return monolithic
}

// thisHost is the remote of a tunnel that does not leave the host.
type thisHost struct{}

func (thisHost) Dial(network, address string) (net.Conn, error) { return net.Dial(network, address) }
func (thisHost) Run(context.Context, string) error              { return nil }
func (thisHost) Close() error                                   { return nil }
