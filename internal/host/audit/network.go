package audit

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// MixedNetworks returns a sentence for each of the nodes `others` whose name leads to another network of this host
// than the name `self` does. Nodes behind a router are not reported.
func MixedNetworks(ctx context.Context, self string, others []string) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var attached []netip.Prefix
	own, _ := net.InterfaceAddrs() // without them, every node counts as routed
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			attached = append(attached, p.Masked())
		}
	}
	lookUp := func(name string) []netip.Addr {
		found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // other checks report a name that does not resolve
		return found
	}
	for _, name := range others {
		if ours, theirs, mixed := mixes(attached, lookUp(self), lookUp(name)); mixed {
			problems = append(problems, fmt.Sprintf("%s is in the network %s, but %s is in %s; use the names of one network", name, theirs, self, ours))
		}
	}
	return problems
}

func mixes(attached []netip.Prefix, self, other []netip.Addr) (ours, theirs netip.Prefix, mixed bool) {
	for _, network := range attached {
		within := func(a netip.Addr) bool { return network.Contains(a.Unmap()) }
		switch hasSelf, hasOther := slices.ContainsFunc(self, within), slices.ContainsFunc(other, within); {
		case hasSelf && hasOther:
			return network, network, false
		case hasSelf:
			ours = network
		case hasOther:
			theirs = network
		}
	}
	return ours, theirs, ours.IsValid() && theirs.IsValid()
}
