// Package resolve looks up host names for a long-running process.
package resolve

import (
	"context"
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
	if found = listed(string(text), name); len(found) == 0 {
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

// listed returns the addresses that a hosts file gives a name.
func listed(hosts, name string) (found []netip.Addr) {
	for line := range strings.Lines(hosts) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) < 2 || !slices.ContainsFunc(words[1:], func(w string) bool { return strings.EqualFold(w, name) }) {
			continue
		}
		if a, err := netip.ParseAddr(words[0]); err == nil {
			found = append(found, a)
		}
	}
	return found
}
