// Package resolve looks up host names for a long-running process.
package resolve

import (
	"context"
	"iter"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// Host returns the addresses of a name. Go's resolver keeps /etc/hosts for five seconds, so after a failure Host reads
// that file itself. A script can then add a name and use it at once.
func Host(ctx context.Context, name string) ([]netip.Addr, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if err == nil {
		return found, nil
	}
	text, _ := os.ReadFile("/etc/hosts") // without the file, the resolver's error stands
	if found = addressesOf(string(text), name); len(found) == 0 {
		return nil, err
	}
	return found, nil
}

// Strings is Host with the signature of net.Resolver.LookupHost.
func Strings(ctx context.Context, name string) ([]string, error) {
	found, err := Host(ctx, name)
	var addresses []string
	for _, a := range found {
		addresses = append(addresses, a.Unmap().String())
	}
	return addresses, err
}

// Listed reports whether a hosts file has a name or an address.
func Listed(hosts, word string) bool {
	for address := range entries(hosts) {
		if address.String() == word {
			return true
		}
	}
	return len(addressesOf(hosts, word)) > 0
}

// addressesOf returns the addresses that a hosts file gives a name.
func addressesOf(hosts, name string) (found []netip.Addr) {
	for address, names := range entries(hosts) {
		if slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) }) {
			found = append(found, address)
		}
	}
	return found
}

// entries yields the address and the names of each valid line of a hosts file.
func entries(hosts string) iter.Seq2[netip.Addr, []string] {
	return func(yield func(netip.Addr, []string) bool) {
		for line := range strings.Lines(hosts) {
			line, _, _ = strings.Cut(line, "#")
			words := strings.Fields(line)
			if len(words) < 2 {
				continue
			}
			if a, err := netip.ParseAddr(words[0]); err == nil && !yield(a, words[1:]) {
				return
			}
		}
	}
}
