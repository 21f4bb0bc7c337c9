package app

import (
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

// Times for names, and for the names of this host's addresses.
const (
	forwardTime = 2 * time.Second // for all nodes' names, which /etc/hosts has
	reverseTime = time.Second     // for each address, all at a time
	nameAgain   = 10 * time.Second
)

// self is this host, as far as it can be found in cluster.conf by that.
type self struct {
	hostname string
	addrs    []netip.Addr // none that every host has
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

// unresolvedError says that this host may be found when names resolve again.
type unresolvedError struct{ error }

// whoAmI finds this host among the nodes: by its name, by its addresses and what
// the nodes' names resolve to (not in the original), and, what may take long when
// a resolver is silent, by the names of its addresses (cman, "Cluster id,
// multicast address, ports, node ids and names"). A name that does not resolve
// has the address that it had last. The error is an unresolvedError when a name
// that does not resolve may be this host's, or is and has no address.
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
	last := map[*conf.Node]netip.Addr{} // of those that do not resolve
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
	if me == nil {
		me = c.LocalNode(s.hostname, slices.Concat(gather(ctx, reverseTime, texts, func(ctx context.Context, addr string) []string {
			names, _ := s.reverse(ctx, addr) // it has none, or no server answers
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

// gather asks about all things at a time, until there is an answer that is enough
// (nil: none is). A query without an answer in time is left out, and abandoned.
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

// findMyself waits until this host is found, or cannot be: names may resolve
// later, and a start of cmand must not be retried for ever.
func findMyself(ctx context.Context, p paths, c *conf.Config, log *slog.Logger) (*conf.Node, error) {
	said := ""
	for {
		s, err := thisHost(corosync.KnownAddresses(p.runDir, p.stateDir))
		var me *conf.Node
		if err == nil {
			me, err = s.whoAmI(ctx, c)
		}
		if !errors.As(err, new(unresolvedError)) {
			return me, err
		}
		if text := err.Error(); text != said {
			log.Warn("waiting for node names to resolve", "err", err)
			said = text
		}
		if wait.Sleep(ctx, nameAgain) != nil {
			return nil, context.Cause(ctx)
		}
	}
}
