package corosync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/ringrules"
	"fangnetz/internal/sys/resolve"
)

// resolver resolves a node's host name to addresses.
type resolver func(ctx context.Context, name string) ([]netip.Addr, error)

// Addresses maps the host names of nodes in cluster.conf to IP addresses.
type Addresses map[string]netip.Addr

const (
	// knownTime is the lookup timeout for a name whose previous address is known.
	knownTime = 2 * time.Second
	// unknownTime is the lookup timeout for other names. It exceeds the 5 s that the resolver waits for an
	// unresponsive first server (resolv.conf(5)).
	unknownTime = 6 * time.Second
)

// Locate returns the addresses that corosync would use for nodes with these names. `known` holds the nodes'
// previous addresses.
func Locate(ctx context.Context, names []string, known Addresses) Addresses {
	at, _ := locate(ctx, resolve.Host, names, known, false)
	return at
}

// locate resolves all names concurrently and returns their addresses in `found`. If a lookup fails, times out
// or yields no usable address, `failed` holds the reason, and the name keeps its previous address from
// `known`, if any. `alone` means that the cluster has a single node.
func locate(ctx context.Context, resolve resolver, names []string, known Addresses, alone bool) (found Addresses, failed map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, unknownTime)
	defer cancel()
	type answer struct {
		name  string
		addrs []netip.Addr
		err   error
	}
	waiting := map[string]bool{}
	answers := make(chan answer, len(names))
	for _, name := range names {
		if waiting[name] {
			continue
		}
		waiting[name] = true
		go func() {
			all, err := resolve(ctx, name)
			a := answer{name: name, err: err}
			if err == nil {
				a.addrs, a.err = usable(name, all, known[name], alone)
			} else {
				a.err = fmt.Errorf("cannot resolve node address %q: %v", name, err)
			}
			answers <- a
		}()
	}
	failed = map[string]error{}
	candidates := map[string][]netip.Addr{}
	silent := func(which func(name string) bool) {
		for name := range waiting {
			if which(name) {
				failed[name] = fmt.Errorf("cannot resolve node address %q: the lookup timed out", name)
				delete(waiting, name)
			}
		}
	}
	soon := time.After(knownTime)
	for len(waiting) > 0 {
		select {
		case a := <-answers:
			switch {
			case !waiting[a.name]: // the lookup has already timed out
			case a.err != nil:
				failed[a.name] = a.err
			default:
				candidates[a.name] = a.addrs
			}
			delete(waiting, a.name)
		case <-soon:
			silent(func(name string) bool { return known[name].IsValid() })
		case <-ctx.Done():
			silent(func(string) bool { return true })
		}
	}
	for name := range failed {
		if a, ok := known[name]; ok {
			candidates[name] = []netip.Addr{a}
		}
	}
	return ringrules.Choose(candidates), failed
}

// usable filters and sorts the addresses found for name. If the previous address is still among them, only
// that address is returned. Otherwise IPv4 comes before IPv6. Loopback addresses are excluded unless the
// cluster has a single node: Debian's installer maps a host's own name to 127.0.1.1, which other nodes cannot
// reach.
func usable(name string, found []netip.Addr, last netip.Addr, alone bool) ([]netip.Addr, error) {
	var all []netip.Addr
	for _, a := range found {
		if a = a.Unmap(); alone || !a.IsLoopback() {
			all = append(all, a)
		}
	}
	switch {
	case len(found) == 0:
		return nil, fmt.Errorf("cannot resolve node address %q: no address found", name)
	case len(all) == 0:
		return nil, fmt.Errorf("node address %q resolves to localhost, please check /etc/hosts and assign this node a network IP address", name)
	case slices.Contains(all, last):
		return []netip.Addr{last}, nil
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all), nil
}

// addressFiles returns the path of the address cache in each directory, skipping empty strings. The cache
// in Options.RunDir lasts until a reboot, like a running corosync. The one in Options.StateDir survives
// reboots.
func addressFiles(dirs ...string) (files []string) {
	for _, dir := range dirs {
		if dir != "" {
			files = append(files, filepath.Join(dir, "addresses"))
		}
	}
	return files
}

// KnownAddresses returns the node addresses cached in dirs. Earlier directories take precedence.
// Unreadable files and invalid lines are ignored.
func KnownAddresses(dirs ...string) Addresses {
	known := Addresses{}
	files := addressFiles(dirs...)
	slices.Reverse(files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(text)) {
			name, address, _ := strings.Cut(strings.TrimSpace(line), " ")
			if a, err := netip.ParseAddr(address); err == nil {
				known[name] = a
			}
		}
	}
	return known
}

// keep saves the addresses to the cache in each directory. It does not rewrite an unchanged file.
func (a Addresses) keep(dirs ...string) error {
	var text bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(a)) {
		fmt.Fprintf(&text, "%s %s\n", name, a[name])
	}
	var errs []error
	for _, file := range addressFiles(dirs...) {
		if _, err := writeIfChanged(file, text.Bytes(), 0o644); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// names returns the host names of all nodes on all links, in cluster.conf order.
func (s RingConfig) names() (names []string) {
	for _, n := range s.Nodes {
		names = append(names, n.Addresses...)
	}
	return names
}

// local returns this node's entry.
func (s RingConfig) local() (n Node) {
	for _, n := range s.Nodes {
		if n.ID == s.Local {
			return n
		}
	}
	return n
}

// located is the part of the node list that can be written to corosync.conf. corosync rejects names that
// do not resolve, and requires the same number of links on every node.
type located struct {
	nodes []Node
	links int
}

// locate omits the nodes that have no address on the first link. It omits the second link unless every
// remaining node has an address on it.
func (s RingConfig) locate(at Addresses) (l located) {
	for _, n := range s.Nodes {
		if at[n.Addresses[0]].IsValid() {
			l.nodes = append(l.nodes, n)
		}
	}
	for l.links = 0; l.links < s.links(); l.links++ {
		if slices.ContainsFunc(l.nodes, func(n Node) bool { return !at[n.Addresses[l.links]].IsValid() }) {
			break
		}
	}
	return l
}

// UnresolvedError means that this node's own address is unknown. corosync cannot start without it.
type UnresolvedError struct{ Reason error }

func (e *UnresolvedError) Error() string { return e.Reason.Error() }
