package corosync

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// resolver turns a name of a node into addresses.
type resolver func(ctx context.Context, name string) ([]netip.Addr, error)

func lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
}

// Addresses are those of the names that cluster.conf gives to nodes, by name.
type Addresses map[string]netip.Addr

const (
	// knownTime is how long to wait for the address of a name whose last
	// address is known.
	knownTime = 2 * time.Second
	// unknownTime is for other names. It is longer than a resolver waits for a
	// first server that is silent, 5 s (resolv.conf(5)).
	unknownTime = 6 * time.Second
)

// Locate returns the addresses that a ring of nodes with these names would use;
// known are those that they had last.
func Locate(ctx context.Context, names []string, known Addresses) Addresses {
	at, _ := locate(ctx, lookup, names, known, false)
	return at
}

// locate asks for all names at a time. A name that has no address in time, or
// none that is of use, is in failed with the reason, and has the address that is
// known of it, if there is one.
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
	found, failed = Addresses{}, map[string]error{}
	several := map[string][]netip.Addr{} // of names with more than one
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
			case !waiting[a.name]: // too late
			case a.err != nil:
				failed[a.name] = a.err
			case len(a.addrs) > 1:
				several[a.name] = a.addrs
			default:
				found[a.name] = a.addrs[0]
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
			found[name] = a
		}
	}
	others := slices.Collect(maps.Values(found))
	for name, all := range several {
		found[name] = nearest(all, others)
	}
	return found, failed
}

// nearest is the address of all that is in the same network as others, by the bits
// that they have in common; else the first one. A host's own name may stand for
// each of its addresses, a container bridge's too (nss-myhostname(8)), where the
// other nodes know the right one alone.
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

// usable are the addresses that all nodes may use for name, the best first: the one
// that it had last alone if that is still among them, else IPv4 before IPv6, and
// never a loopback address unless the node is alone. Debian's installer maps a
// host's own name to 127.0.1.1, where no other node could answer.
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

// addressFiles are where the addresses are remembered: one place lasts as long
// as a running corosync may, the other one longer.
func addressFiles(dirs ...string) (files []string) {
	for _, dir := range dirs {
		if dir != "" {
			files = append(files, filepath.Join(dir, "addresses"))
		}
	}
	return files
}

// KnownAddresses are those that the nodes had last: of two, that of the folder
// named first. What cannot be read is not known.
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

// keep remembers addresses, in each file that does not have them already.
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

// names are all that are to be resolved, in file order.
func (s RingConfig) names() (names []string) {
	for _, n := range s.Nodes {
		names = append(names, n.Addresses...)
	}
	return names
}

// local is this node.
func (s RingConfig) local() (n Node) {
	for _, n := range s.Nodes {
		if n.ID == s.Local {
			return n
		}
	}
	return n
}

// located is what of the node list can be written to corosync.conf: corosync
// takes no name that does not resolve, and wants the same number of links of
// each node.
type located struct {
	nodes []Node
	links int
}

// locate leaves out nodes without an address on the first link, and the second
// link where it is not known of all others.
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

// UnresolvedError says that this node's own address is not known: its corosync
// cannot start before it is.
type UnresolvedError struct{ Reason error }

func (e *UnresolvedError) Error() string { return e.Reason.Error() }
