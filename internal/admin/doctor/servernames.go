package doctor

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/mounts"
)

// serverNames reports the fence devices and servers that a recovery finds only through DNS. The name server may be one
// of the guests that wait for that recovery.
func serverNames(_ context.Context, h *host, out *notes) error {
	for _, n := range h.Conf.Nodes {
		for _, m := range append(slices.Clone(n.Fence), conf.FenceMethod{Devices: n.Unfence}) {
			for _, d := range h.Conf.Resolve(m) {
				for _, a := range d.Attrs {
					if slices.Contains([]string{"ip", "ipaddr", "hostname"}, a.Key) {
						h.adviseListing(out, "fence device", a.Value)
					}
				}
			}
		}
	}
	if h.Conf.Arbiter != nil {
		h.adviseListing(out, "arbiter", h.Conf.Arbiter.Host)
	}
	if q := h.Conf.QuorumDisk; q != nil && q.Label == "" {
		table, _ := mounts.Active(h.Root) // without it, no share is known
		shareNames(h, out, []string{table.Of(q.Device).Point})
	}
	servers := storage.Host{Root: h.Root}.ISCSIPortals()
	if doc, err := conf.Parse(h.File, []byte(h.read(h.File))); err == nil {
		servers = append(servers, netfsHosts(doc.Root())...)
	}
	for _, m := range h.vms() {
		for _, d := range m.domain.Disks {
			for layer := &d; layer != nil; layer = layer.Backing {
				for _, server := range layer.Source.Hosts {
					servers = append(servers, server.Name)
				}
			}
		}
	}
	for _, name := range servers {
		h.adviseListing(out, "storage server", name)
	}
	return nil
}

// shareNames is serverNames for the servers of some mount points.
func shareNames(h *host, out *notes, points []string) {
	table, _ := mounts.Active(h.Root) // fstab still counts
	for _, m := range append(table, mounts.Fstab(h.Root)...) {
		if !slices.Contains(points, m.Point) {
			continue
		}
		for _, name := range m.Servers() {
			h.adviseListing(out, "storage server", name)
		}
	}
}

func netfsHosts(parent conf.Element) (names []string) {
	for _, e := range parent.Elements() {
		if name, ok := e.Attr("host"); ok && e.Name() == "netfs" {
			names = append(names, name)
		}
		names = append(names, netfsHosts(e)...)
	}
	return names
}

// adviseListing advises /etc/hosts for a server, unless it is listed there or is given by its address. It may have a port.
func (h *host) adviseListing(out *notes, role, server string) {
	if name, _, err := net.SplitHostPort(server); err == nil {
		server = name
	}
	_, err := netip.ParseAddr(strings.Trim(server, "[]"))
	if isName := err != nil && conf.ValidHost(server); isName && !h.listed(server) {
		out.add("names", cluster.FoundAdvice, hostsCommand(server),
			"the "+role+" "+server+" is not in /etc/hosts, so a recovery depends on DNS; list it on every node, above all if the name server is a guest")
	}
}
