package daemon

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// joinTimes records when this node saw each node come online.
type joinTimes map[cluster.NodeID]joinTime

type joinTime struct {
	at  time.Time // when the node came online; zero if it has gone offline since
	seq uint64    // sequence number of the corosync ring that it joined
}

// note records `at` as the join time of the nodes that are newly online in v, and clears the time of those
// that are offline.
func (e joinTimes) note(v cluster.View, at time.Time) {
	for id, in := range e {
		if !v.Online.Has(id) {
			e[id] = joinTime{seq: in.seq}
		}
	}
	for _, id := range v.Online {
		if e[id].at.IsZero() {
			e[id] = joinTime{at, v.Ring.Seq}
		}
	}
}

// Membership returns the nodes and votes that cman_tool shows. The votes are those of corosync, or those of
// cluster.conf if corosync does not report them.
func (d *Daemon) Membership(ctx context.Context) (cluster.VoteTable, error) {
	var m cluster.VoteTable
	var c *conf.Config
	var awaitsState bool
	if !d.query(ctx, func() {
		c = d.conf()
		m = membership(c, d.core.View(), d.entered)
		m.Local, m.Manager = d.self, d.core.Manager() != nil
		awaitsState = m.Manager && d.core.Manager().Stale.Waits()
		m.LoopLag = d.late.longest(time.Now()).Milliseconds()
		m.Leaving, m.Device = d.core.Leaving(), d.device
	}) {
		return m, errStopping
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var wg sync.WaitGroup
	var t cluster.Tally
	var counted bool
	wg.Go(func() { t, counted = d.tally(ctx) })
	for i := range m.Nodes {
		wg.Go(func() {
			names := []string{m.Nodes[i].Name}
			if n := c.NodeByID(m.Nodes[i].ID); n != nil {
				names = append(names, n.AltNames...)
			}
			m.Nodes[i].Addresses = addresses(ctx, names)
		})
	}
	wg.Wait()
	if counted {
		count(&m, t)
	}
	// corosync counts only votes, and does not know that the members are waiting for a node with newer state.
	m.Quorate = m.Quorate && !awaitsState
	six := false
	for _, n := range m.Nodes {
		if n.ID == m.Local && len(n.Addresses) > 0 {
			addr, err := netip.ParseAddr(n.Addresses[0])
			six = err == nil && addr.Is6()
		}
	}
	m.Groups = multicast(c, six)
	return m, nil
}

// membership computes the nodes and votes for cman_tool from cluster.conf and the online nodes in v. It
// ignores votes that were changed at run time in corosync.
func membership(c *conf.Config, v cluster.View, entered joinTimes) cluster.VoteTable {
	m := cluster.VoteTable{
		Cluster: cluster.Info{Name: c.Name, ID: c.ClusterID, Generation: v.Ring.Seq, ConfigVersion: c.Version},
		Quorate: v.Quorate, TwoNode: c.TwoNode, Nodes: []cluster.Voter{}, Groups: []string{},
	}
	for _, n := range c.Nodes {
		m.Nodes = append(m.Nodes, voter(n.ID, n.Name, n.Votes, v, entered))
	}
	for _, id := range v.Online {
		if c.NodeByID(id) == nil { // the node was removed from cluster.conf
			m.Nodes = append(m.Nodes, voter(id, "Node"+id.String(), 0, v, entered))
		}
	}
	slices.SortStableFunc(m.Nodes, func(a, b cluster.Voter) int { return cmp.Compare(a.ID, b.ID) })
	m.Total, m.Expected = c.VotesOf(v.Online), c.Expected(v.Online)
	if m.Quorum = c.Quorum(v.Online, m.Expected); c.TwoNode {
		// Show the value that cman showed for two_node; corosync uses 2.
		m.Expected = cmp.Or(c.ExpectedVotes, 1)
	}
	return m
}

func voter(id cluster.NodeID, name string, votes int, v cluster.View, entered joinTimes) cluster.Voter {
	n := cluster.Voter{Name: name, ID: id, Votes: votes, Online: v.Online.Has(id), Incarnation: entered[id].seq}
	if at := entered[id].at; n.Online && !at.IsZero() {
		n.Joined = at.Unix()
	}
	return n
}

// addresses resolves names. For each it picks the address that corosync uses: IPv4 before IPv6, and a
// loopback address last.
func addresses(ctx context.Context, names []string) []string {
	found := []string{}
	for _, name := range names {
		addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		if err != nil || len(addrs) == 0 {
			continue
		}
		best := slices.MinFunc(addrs, func(a, b netip.Addr) int {
			a, b = a.Unmap(), b.Unmap()
			if a.IsLoopback() != b.IsLoopback() {
				if b.IsLoopback() {
					return -1
				}
				return 1
			}
			return cmp.Or(cmp.Compare(a.BitLen(), b.BitLen()), a.Compare(b))
		})
		found = append(found, best.Unmap().String())
	}
	return found
}

// multicast returns the multicast address of each link. Like cman, it does so even if the transport does not
// use them.
func multicast(c *conf.Config, six bool) []string {
	links := 1
	for _, n := range c.Nodes {
		links = max(links, 1+len(n.AltNames))
	}
	var groups []string
	for link := range links {
		group := conf.MulticastAddr(c.ClusterID+uint32(link), six).String()
		switch {
		case c.Broadcast || c.Transport == "udpb":
			group = "255.255.255.255"
		case link == 0 && c.Multicast != "":
			group = c.Multicast
		}
		groups = append(groups, group)
	}
	return groups
}
