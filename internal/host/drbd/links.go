package drbd

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/sys/icmp"
	"fangnetz/internal/sys/wait"
)

const (
	pingTime  = 500 * time.Millisecond // between two pings
	pings     = 3
	replyTime = 2 * time.Second // from the first ping
)

// Blocks reports whether this node's writes may be waiting for a peer. DRBD itself can need ten seconds to notice a
// dead link, so the replication addresses of that peer are pinged. `exceptManaged` leaves out the resources that cmand manages.
func Blocks(ctx context.Context, node string, exceptManaged bool) bool {
	if !Loaded("") { // drbdsetup would load the module
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*replyTime)
	defer cancel()
	devices, _ := Read(ctx) // the fence-peer handler reports the loss otherwise
	writesTo := func(d Device) bool { return d.IsPrimary() && slices.ContainsFunc(d.PeersNamed(node), Peer.Connected) }
	devices = slices.DeleteFunc(devices, func(d Device) bool { return !writesTo(d) || exceptManaged && d.Mark != nil })
	if len(devices) == 0 {
		return false
	}
	settings, _ := drbdsetup(ctx, "show", "all") // they contain secrets
	addresses := remoteAddresses(connectionsTo(settings, devices, node))
	answers := wait.Map(addresses, len(addresses), func(a netip.Addr) bool { return answersPing(ctx, a, icmp.Ping) })
	return len(addresses) == 0 || slices.Contains(answers, false)
}

// answersPing tolerates lost and slow pings.
func answersPing(ctx context.Context, address netip.Addr, ping func(context.Context, net.IP) error) bool {
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	replies := make(chan bool, pings)
	for i := range pings {
		go func() {
			replies <- wait.Sleep(ctx, time.Duration(i)*pingTime) == nil && ping(ctx, address.AsSlice()) == nil
		}()
	}
	for range pings {
		if <-replies {
			return true
		}
	}
	return false
}

var (
	resourceLine   = regexp.MustCompile(`(?m)^resource\s+`)
	connectionLine = regexp.MustCompile(`(?m)^\s*connection\s*\{`)
	peerName       = regexp.MustCompile(`\b_name\s+"?([^\s";]+)`) // only DRBD 9 has it
)

// connectionsTo returns the parts of the output of drbdsetup show that may connect one of the devices to a node.
func connectionsTo(settings string, devices []Device, node string) (parts string) {
	for _, resource := range resourceLine.Split(settings, -1) {
		name, _, _ := strings.Cut(resource, " ")
		i := slices.IndexFunc(devices, func(d Device) bool { return d.Resource == strings.Trim(name, `"`) })
		if i < 0 {
			continue
		}
		for _, connection := range connectionLine.Split(resource, -1) {
			found := peerName.FindStringSubmatch(connection)
			isPeer := func(p Peer) bool { return p.Connected() && (found == nil || p.Name == found[1]) }
			if slices.ContainsFunc(devices[i].PeersNamed(node), isPeer) {
				parts += connection
			}
		}
	}
	return parts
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
