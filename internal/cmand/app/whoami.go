package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Timeouts and the retry interval of name resolution.
const (
	forwardTime = 2 * time.Second // timeout for resolving all node names, which /etc/hosts should list
	reverseTime = time.Second     // timeout for the reverse lookups, which run concurrently
	nameAgain   = 10 * time.Second
)

// self holds the name and addresses by which this host is found in cluster.conf.
type self struct {
	hostname string
	addrs    []netip.Addr // this host's addresses, except loopback and link-local ones
	known    corosync.Addresses
	forward  func(ctx context.Context, name string) ([]netip.Addr, error)
	reverse  func(ctx context.Context, addr string) ([]string, error)
}

func thisHost(known corosync.Addresses) (self, error) {
	s := self{known: known, reverse: net.DefaultResolver.LookupAddr}
	s.forward = func(ctx context.Context, name string) ([]netip.Addr, error) {
		return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	}
	var err error
	if s.hostname, err = os.Hostname(); err != nil {
		return s, err
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return s, err
	}
	for _, a := range addrs {
		p, err := netip.ParsePrefix(a.String())
		if ip := p.Addr().Unmap(); err == nil && !ip.IsLoopback() && !ip.IsLinkLocalUnicast() {
			s.addrs = append(s.addrs, ip)
		}
	}
	return s, nil
}

// unresolvedError means that this host may still be found in cluster.conf once name resolution works.
type unresolvedError struct{ error }

// whoAmI finds this host among the nodes
// (docs/dev/rhcs/cman.md, "Cluster id, multicast address, ports, node ids and names"). It first matches the
// host name and addresses. It then compares the host's addresses with the resolved node names, which RHCS did
// not do. Reverse lookups come last, because they are slow if a resolver is unreachable.
//
// For a name that does not resolve, whoAmI uses the last known address. If there is none, and the name is
// or might be this host's, it returns an unresolvedError.
func (s self) whoAmI(ctx context.Context, c *conf.Config) (*conf.Node, error) {
	var texts []string
	for _, a := range s.addrs {
		texts = append(texts, a.String())
	}
	nodes := make([]*conf.Node, 0, len(c.Nodes))
	me := c.LocalNode(s.hostname, texts)
	if me != nil {
		nodes = append(nodes, me)
	} else {
		for i := range c.Nodes {
			nodes = append(nodes, &c.Nodes[i])
		}
	}
	type answer struct {
		node  *conf.Node
		addrs []netip.Addr
		err   error
	}
	here := func(a netip.Addr) bool { return slices.Contains(s.addrs, a.Unmap()) }
	answers := gather(ctx, forwardTime, nodes, func(ctx context.Context, n *conf.Node) answer {
		addrs, err := s.forward(ctx, n.Name)
		return answer{n, addrs, err}
	}, func(a answer) bool { return slices.ContainsFunc(a.addrs, here) })
	var unknown []string
	last := map[*conf.Node]netip.Addr{} // last known addresses of the nodes whose names do not resolve
	for _, n := range nodes {
		at := slices.IndexFunc(answers, func(a answer) bool { return a.node == n && a.err == nil })
		switch known, ok := s.known[n.Name]; {
		case at >= 0:
			if me == nil && slices.ContainsFunc(answers[at].addrs, here) {
				me = n
			}
		case ok:
			last[n] = known
		default:
			unknown = append(unknown, n.Name)
		}
	}
	for _, n := range nodes {
		if me == nil && last[n].IsValid() && here(last[n]) {
			me = n
		}
	}
	if me == nil && c.HasSecondLink() { // the card of the first link may have failed
		for _, n := range gather(ctx, forwardTime, nodes, s.ownerOfAltName, func(n *conf.Node) bool { return n != nil }) {
			me = cmp.Or(me, n)
		}
	}
	if me == nil {
		me = c.LocalNode(s.hostname, slices.Concat(gather(ctx, reverseTime, texts, func(ctx context.Context, addr string) []string {
			names, _ := s.reverse(ctx, addr) // an error means no name, or no response from a server
			for i := range names {
				names[i] = strings.TrimSuffix(names[i], ".")
			}
			return names
		}, nil)...))
	}
	switch {
	case me == nil && len(unknown) > 0:
		return nil, unresolvedError{fmt.Errorf("cannot find local node name: none of the clusternodes is %s, and these do not resolve: %s", s.hostname, strings.Join(unknown, ", "))}
	case me == nil:
		return nil, fmt.Errorf("cannot find local node name: none of the clusternodes is %s or has an address of this host", s.hostname)
	case len(c.Nodes) > 1 && slices.Contains(unknown, me.Name):
		return nil, unresolvedError{fmt.Errorf("cannot resolve this node's own name %q; add it to /etc/hosts", me.Name)}
	}
	return me, nil
}

// ownerOfAltName returns n if this host has the address of its altname, and otherwise nil.
func (s self) ownerOfAltName(ctx context.Context, n *conf.Node) *conf.Node {
	for _, name := range n.AltNames {
		addrs, _ := s.forward(ctx, name) // the last known address replaces an answer
		if slices.ContainsFunc(append(addrs, s.known[name]), func(a netip.Addr) bool { return slices.Contains(s.addrs, a.Unmap()) }) {
			return n
		}
	}
	return nil
}

// gather runs one query per input concurrently, and returns the answers. It returns early once an answer
// satisfies the optional predicate `enough`. Queries that exceed the timeout are abandoned.
func gather[Q, A any](ctx context.Context, within time.Duration, about []Q, ask func(context.Context, Q) A, enough func(A) bool) (answers []A) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	got := make(chan A, len(about))
	for _, q := range about {
		go func() { got <- ask(ctx, q) }()
	}
	for range about {
		select {
		case a := <-got:
			if answers = append(answers, a); enough != nil && enough(a) {
				return answers
			}
		case <-ctx.Done():
			return answers
		}
	}
	return answers
}

// findMyself finds this host in the configuration. It keeps retrying while names do not resolve, because they
// may resolve later and cmand should not be restarted endlessly. It returns any other error.
func findMyself(ctx context.Context, p paths, c *conf.Config, log *slog.Logger) (*conf.Node, error) {
	output := ""
	for {
		s, err := thisHost(corosync.KnownAddresses(p.runDir, p.stateDir))
		var me *conf.Node
		if err == nil {
			me, err = s.whoAmI(ctx, c)
		}
		if !errors.As(err, new(unresolvedError)) {
			return me, err
		}
		if text := err.Error(); text != output {
			log.Warn("waiting for node names to resolve", "err", err)
			output = text
		}
		if wait.Sleep(ctx, nameAgain) != nil {
			return nil, context.Cause(ctx)
		}
	}
}
