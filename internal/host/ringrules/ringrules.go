// Package ringrules holds the rules of package corosync that set-up and the doctor also need. It links no C library.
package ringrules

import (
	"cmp"
	"net/netip"
	"slices"
)

const (
	// LockFile is the file that a running corosync locks.
	LockFile = "/var/run/corosync.pid"
	// ConfName is the name of the configuration that cmand writes to its runtime directory.
	ConfName = "corosync.conf"
)

// Choose returns the address that corosync uses for each name, from at least one usable address.
func Choose(candidates map[string][]netip.Addr) map[string]netip.Addr {
	var certain []netip.Addr
	for _, all := range candidates {
		if !slices.ContainsFunc(all, func(a netip.Addr) bool { return a != all[0] }) {
			certain = append(certain, all[0])
		}
	}
	chosen := map[string]netip.Addr{}
	for name, all := range candidates {
		chosen[name] = nearest(slices.SortedFunc(slices.Values(all), netip.Addr.Compare), certain)
	}
	return chosen
}

// nearest returns the candidate address that shares the longest prefix with one of the other nodes'
// addresses, or the first such candidate on a tie. A host's own name may resolve to all of its addresses,
// including that of a container bridge (nss-myhostname(8)), whereas the other nodes know only the correct
// one.
func nearest(all, others []netip.Addr) netip.Addr {
	common := func(a netip.Addr) (most int) {
		for _, o := range others {
			n := 0
			for ; a.BitLen() == o.BitLen() && n < a.BitLen(); n++ {
				if p, err := a.Prefix(n + 1); err != nil || !p.Contains(o) {
					break
				}
			}
			most = max(most, n)
		}
		return most
	}
	return slices.MaxFunc(all, func(a, b netip.Addr) int { return cmp.Compare(common(a), common(b)) })
}
