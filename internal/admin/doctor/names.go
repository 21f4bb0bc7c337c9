package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"fangnetz/internal/host/ringrules"

	"fangnetz/internal/sys/resolve"
	"fangnetz/internal/sys/wait"
)

const (
	slowName = time.Second      // warning threshold for resolving a name that is not in /etc/hosts
	slowAddr = 3 * time.Second  // warning threshold for the reverse lookup of an address not in /etc/hosts
	nameTime = 20 * time.Second // total timeout of all lookups
)

// names checks the forward and reverse lookups of the node names in cluster.conf. Slow lookups delay cmand,
// sshd and corosync.
func names(ctx context.Context, h *host, out *notes) error {
	ctx, cancel := context.WithTimeoutCause(ctx, nameTime, fmt.Errorf("timed out after %v", nameTime))
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range h.Conf.Nodes {
		for _, name := range n.Names() {
			wg.Go(func() { h.name(ctx, out, name) })
		}
	}
	wg.Wait()
	return nil
}

// name checks the forward and reverse lookup of one name.
func (h *host) name(ctx context.Context, out *notes, name string) {
	hosts := hostsCommand(name)
	began := time.Now()
	at, err := h.locate(ctx, name)
	took := time.Since(began)
	switch {
	case errors.Is(err, errLoopback) && len(h.Conf.Nodes) == 1:
		return
	case err != nil:
		out.fault(hosts, "cannot resolve %s to a usable address: %v; add the name to /etc/hosts on every node", name, err)
		return
	case took > slowName && !h.listed(name):
		// Names in /etc/hosts are exempt, because their lookup is slow only if the host is busy.
		out.warn(hosts, "name resolution took %v for %s; add the name to /etc/hosts on every node", took.Round(100*time.Millisecond), name)
	case len(h.Conf.Nodes) > 1:
		h.adviseListing(out, "node", name)
	}
	out.fact("address", name, at.String())
	began = time.Now()
	// wait.Call enforces the timeout even if the resolver ignores ctx.
	wait.Call(ctx, func(ctx context.Context) ([]string, error) {
		return h.Reverse(ctx, at.String()) // only the duration matters, not the result
	})
	if took := time.Since(began); took > slowAddr && !h.listed(at.String()) {
		out.warn(hosts, "reverse DNS lookup takes more than %v for %s (%s), which delays SSH logins and the start of cmand; add the address to /etc/hosts", slowAddr, at, name)
	}
}

func hostsCommand(name string) string { return "getent ahosts " + name + "; editor /etc/hosts" }

// listed reports whether /etc/hosts has a name or an address.
func (h *host) listed(word string) bool { return resolve.Listed(h.read("/etc/hosts"), word) }

var errLoopback = errors.New("the name has only a loopback address, which other nodes cannot reach")

// locate returns the address that corosync uses for a name.
func (h *host) locate(ctx context.Context, name string) (netip.Addr, error) {
	own, err := h.usableAddresses(ctx, name)
	if err != nil {
		return netip.Addr{}, err
	}
	candidates := map[string][]netip.Addr{name: own}
	for i := 0; len(own) > 1 && i < len(h.Conf.Nodes); i++ {
		for _, other := range h.Conf.Nodes[i].Names() {
			if found, err := h.usableAddresses(ctx, other); err == nil {
				candidates[other] = found
			}
		}
	}
	return ringrules.Choose(candidates)[name], nil
}

func (h *host) usableAddresses(ctx context.Context, name string) (usable []netip.Addr, err error) {
	found, err := h.Lookup(ctx, name)
	for _, a := range found {
		if a = a.Unmap(); !a.IsLoopback() {
			usable = append(usable, a)
		}
	}
	if err == nil && len(usable) == 0 {
		err = errLoopback
	}
	return usable, err
}
