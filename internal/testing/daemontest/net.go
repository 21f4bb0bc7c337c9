// Package daemontest is a cluster in memory, for tests: an ordered network, a
// world of machines and fence agents, all fakes, and real daemons between
// them. Its files are imported by tests alone. Run it inside a bubble of
// testing/synctest, where time costs nothing.
package daemontest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"fangnetz/internal/model/cluster"
)

// Net is a fake of the ordered channel between nodes (package corosync). What is
// sent is delivered at once, in one order to all nodes that the sender can reach.
type Net struct {
	mu    sync.Mutex // of all that follows, and of the channels
	seq   uint64
	nodes map[cluster.NodeID]*Channel
	rings cluster.NodeIDs        // nodes whose corosync runs without a cmand
	part  map[cluster.NodeID]int // nodes of one number reach each other
	votes int                    // needed for quorum

	// device reports whether a ring with too few votes has quorum nevertheless. It may be nil.
	device func(online cluster.NodeIDs) bool

	before func(from cluster.NodeID, data []byte) // see BeforeSend
}

// NewNet returns a network where votes nodes make a quorum.
func NewNet(votes int) *Net {
	return &Net{nodes: map[cluster.NodeID]*Channel{}, part: map[cluster.NodeID]int{}, votes: votes}
}

// Channel is one node's end of a Net.
type Channel struct {
	net     *Net
	local   cluster.NodeID
	out     chan cluster.Delivery // more than a daemon ever leaves waiting
	seen    cluster.NodeIDs
	online  cluster.NodeIDs
	ring    cluster.RingID
	quorate bool
	err     error

	hung   bool
	held   []cluster.Delivery // while hung
	unsent [][]byte
}

// Join brings a node in; it must not be in yet.
func (n *Net) Join(id cluster.NodeID) *Channel {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := &Channel{net: n, local: id, out: make(chan cluster.Delivery, 1<<12)}
	n.nodes[id], n.rings = c, n.rings.Without(id)
	n.view(nil)
	return c
}

// Leave takes a node out: in good order, its process alone, or as a whole.
func (n *Net) Leave(id cluster.NodeID, why cluster.Reason) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.nodes[id]
	if c == nil && !n.rings.Has(id) {
		return
	}
	if n.rings = n.rings.Without(id); why == cluster.ProcessDied {
		n.rings = n.rings.With(id)
	}
	if c != nil {
		delete(n.nodes, id)
		c.err = errors.New("left the fake network")
		close(c.out)
	}
	n.view(map[cluster.NodeID]cluster.Reason{id: why})
}

// Part puts nodes into partitions; a node that is not named is in partition 0.
func (n *Net) Part(part map[cluster.NodeID]int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.part = part
	n.view(nil)
}

// view tells every node which nodes it can reach now.
func (n *Net) view(why map[cluster.NodeID]cluster.Reason) {
	n.seq += 4
	for _, id := range slices.Sorted(maps.Keys(n.nodes)) {
		c, v := n.nodes[id], &cluster.View{}
		for other := range n.nodes {
			if n.part[other] == n.part[id] {
				v.Members = v.Members.With(other)
			}
		}
		v.Online = v.Members
		for _, other := range n.rings {
			if n.part[other] == n.part[id] {
				v.Online = v.Online.With(other)
			}
		}
		v.Quorate = n.device != nil && n.device(v.Online) || len(v.Online) >= n.votes
		for _, gone := range c.seen {
			if !v.Members.Has(gone) {
				v.Left = append(v.Left, cluster.Departure{Node: gone, Reason: cmp.Or(why[gone], cluster.NodeDown)})
			}
		}
		for _, id := range v.Members {
			if !c.seen.Has(id) {
				v.Joined = v.Joined.With(id)
			}
		}
		changed := !slices.Equal(c.seen, v.Members) || !slices.Equal(c.online, v.Online)
		if changed {
			c.ring = cluster.RingID{Node: v.Members[0], Seq: n.seq}
		}
		if changed || c.quorate != v.Quorate {
			c.seen, c.online, c.quorate, v.Ring = v.Members, v.Online, v.Quorate, c.ring
			c.push(cluster.Delivery{View: v})
		}
	}
}

// quorate returns the nodes that have quorum.
func (n *Net) quorate() (quorate cluster.NodeIDs) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, c := range n.nodes {
		if c.quorate {
			quorate = quorate.With(id)
		}
	}
	return quorate
}

// Hang stops a node's channel, or resumes it: while it hangs nothing is
// delivered there, and what it sends stays there.
func (n *Net) Hang(id cluster.NodeID, hang bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.nodes[id]
	if c == nil {
		return
	}
	if c.hung = hang; hang {
		return
	}
	for _, d := range c.held {
		c.push(d)
	}
	for _, data := range c.unsent {
		c.multicast(data)
	}
	c.held, c.unsent = nil, nil
}

// BeforeSend has f called before each message is handed over; it may hang the
// network.
func (n *Net) BeforeSend(f func(from cluster.NodeID, data []byte)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.before = f
}

// Local is this node.
func (c *Channel) Local() cluster.NodeID { return c.local }

// Send delivers data to all nodes that this node can reach.
func (c *Channel) Send(_ context.Context, data []byte) error {
	c.net.mu.Lock()
	before := c.net.before
	c.net.mu.Unlock()
	if before != nil {
		before(c.local, data)
	}
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	switch {
	case c.net.nodes[c.local] != c:
		return errors.New("not in the fake network")
	case c.hung:
		c.unsent = append(c.unsent, data)
	default:
		c.multicast(data)
	}
	return nil
}

func (c *Channel) multicast(data []byte) {
	for id, other := range c.net.nodes {
		if c.net.part[id] == c.net.part[c.local] {
			other.push(cluster.Delivery{Message: &cluster.Message{From: c.local, Data: data}})
		}
	}
}

func (c *Channel) push(d cluster.Delivery) {
	if c.hung {
		c.held = append(c.held, d)
		return
	}
	c.out <- d
}

// Deliveries is closed by Leave.
func (c *Channel) Deliveries() <-chan cluster.Delivery { return c.out }

// Err says why Deliveries was closed.
func (c *Channel) Err() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	return c.err
}
