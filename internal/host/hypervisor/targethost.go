package hypervisor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"

	"fangnetz/internal/sys/ssh"
)

// checkTargetHost returns an error if a connection has reached another host than a node, as through a mistake in
// migration_mapping or in the SSH settings. The cluster would miss a VM that migrates there, and start it again.
//
// corosync binds to the addresses of the node's names, so only the node has one. A host that cannot list its addresses
// is accepted.
func checkTargetHost(ctx context.Context, r remote, dialer *ssh.Dialer, node string) error {
	conn, ok := r.(*ssh.Conn)
	if !ok {
		return nil
	}
	ctx, cancel := withLimit(ctx, defaultLimits.ask)
	defer cancel()
	wanted, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", node) // only ssh may know the name
	isWanted := func(a netip.Addr) bool {
		return slices.ContainsFunc(wanted, func(w netip.Addr) bool { return w.Unmap().WithZone("") == a.Unmap() })
	}
	if peer, _ := netip.ParseAddrPort(conn.RemoteAddr().String()); len(wanted) == 0 || isWanted(peer.Addr()) {
		return nil
	}
	for _, name := range linkNames(dialer, node) {
		more, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		wanted = append(wanted, more...)
	}
	list, _ := conn.Output(ctx, ssh.Script("PATH=$PATH:/usr/sbin:/sbin; ip -o address show"), "")
	var found []netip.Addr
	for _, m := range listedAddress.FindAllStringSubmatch(list, -1) {
		a, _ := netip.ParseAddr(m[1]) // an invalid address matches none
		found = append(found, a)
	}
	if len(found) == 0 || slices.ContainsFunc(found, isWanted) {
		return context.Cause(ctx)
	}
	return fmt.Errorf("the SSH login for %s reaches a host without its address %s; check migration_mapping, migration_uri and root's SSH settings", node, wanted[0].Unmap())
}

var listedAddress = regexp.MustCompile(`inet6? ([0-9a-f.:]+)`)

// linkNames returns the names of a node that has a second link, and otherwise nil.
func linkNames(dialer *ssh.Dialer, node string) []string {
	if dialer == nil || dialer.Names == nil {
		return nil
	}
	return dialer.Names(node)
}
