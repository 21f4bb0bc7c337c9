package drbd

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"fangnetz/internal/sys/icmp"
)

const pingTime = 500 * time.Millisecond

// Blocks reports whether this node's writes may be waiting for a peer. DRBD itself needs about ten seconds to notice a
// dead link, so the replication addresses are pinged.
func Blocks(ctx context.Context, node string) bool {
	if !Loaded("") { // drbdsetup would load the module
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 4*pingTime)
	defer cancel()
	devices, _ := Read(ctx) // the fence-peer handler reports the loss otherwise
	writesTo := func(d Device) bool { return d.IsPrimary() && slices.ContainsFunc(d.PeersNamed(node), Peer.Connected) }
	if !slices.ContainsFunc(devices, writesTo) {
		return false
	}
	settings, _ := drbdsetup(ctx, "show", "all") // they contain secrets
	silent := func(address netip.Addr) bool {
		ctx, cancel := context.WithTimeout(ctx, pingTime)
		defer cancel()
		return icmp.Ping(ctx, net.IP(address.AsSlice())) != nil
	}
	addresses := remoteAddresses(settings)
	return len(addresses) == 0 || slices.ContainsFunc(addresses, silent)
}

// remoteHost matches a peer's address in the formats of DRBD 8.4 and 9.
var remoteHost = regexp.MustCompile(`_remote_host\s+(?:\{\s*address\s+)?\w+\s+([^\s;]+);`)

// remoteAddresses returns the distinct addresses of the peers in the output of drbdsetup show.
func remoteAddresses(settings string) (addresses []netip.Addr) {
	for _, found := range remoteHost.FindAllStringSubmatch(settings, -1) {
		if a, err := netip.ParseAddrPort(found[1]); err == nil && !slices.Contains(addresses, a.Addr()) {
			addresses = append(addresses, a.Addr())
		}
	}
	return addresses
}
