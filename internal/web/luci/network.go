package luci

import (
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// vmNetwork holds the interfaces of a VM with their addresses.
type vmNetwork struct {
	Interfaces []interfaceRow
	Note       string // why addresses are missing
}

type interfaceRow struct {
	cluster.VMInterface // has only the MAC address if the record lacks the interface
	Addresses           []string
}

// lookup is the latest answer about the addresses of a VM on one node.
type lookup struct {
	found   cluster.VMAddresses
	problem string
	at      time.Time // of the answer; zero before the first
	pending bool
}

// lookups caches the addresses that cmand has given to one session.
type lookups struct {
	mu  sync.Mutex
	all map[placed]lookup
}

// addresses returns the cached addresses of a running VM, and renews them in the background. No page waits for the
// owner; the open pages reload when the answer differs.
func (q *request) addresses(at placed) lookup {
	cache, cmand, site := &q.session.lookups, q.session.cmand, q.site
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.all == nil {
		cache.all = map[placed]lookup{}
	}
	maps.DeleteFunc(cache.all, func(_ placed, l lookup) bool { return !l.pending && site.now().Sub(l.at) > usageMaxAge })
	before := cache.all[at]
	if before.pending || site.now().Sub(before.at) < usageInterval {
		return before
	}
	before.pending = true
	cache.all[at] = before
	site.tasks.Go(func() {
		found, err := cmand.Addresses(site.ending, at.service)
		next := lookup{found: found, at: site.now()}
		if err != nil {
			next.problem = explain(err)
		}
		cache.mu.Lock()
		cache.all[at] = next
		cache.mu.Unlock()
		if before.at.IsZero() || next.problem != before.problem || !reflect.DeepEqual(found, before.found) {
			site.feed.set(func() {})
		}
	})
	return before
}

// network combines the recorded interfaces of a VM with the addresses that its owner knows.
func (q *request) network(r row, recorded []cluster.VMInterface) (n vmNetwork) {
	var l lookup
	switch {
	case !r.Runs:
	case q.session.may(q.Context(), q.site.now()) < wire.Operate:
		n.Note = "Only operators can see the IP addresses."
	default:
		l = q.addresses(placed{r.Name, r.Owner})
		n.Note = l.note()
	}
	others := maps.Clone(l.found)
	for _, i := range recorded {
		n.Interfaces = append(n.Interfaces, interfaceRow{i, l.found[i.MAC]})
		delete(others, i.MAC)
	}
	for _, mac := range slices.Sorted(maps.Keys(others)) {
		n.Interfaces = append(n.Interfaces, interfaceRow{cluster.VMInterface{MAC: mac}, others[mac]})
	}
	return n
}

func (l lookup) note() string {
	switch {
	case l.at.IsZero():
		return "Looking up the IP addresses…"
	case l.problem != "":
		return "The IP addresses are unavailable: " + l.problem
	}
	return "IP addresses come from the node's DHCP leases and ARP table, and can be incomplete."
}
