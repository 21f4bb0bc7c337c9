package local

import (
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

// Stalled returns how long this node has been without a quorate membership that delivers its messages,
// beyond the time that a membership change may take. It returns 0 if the node is not stalled.
func (c *Core) Stalled(now time.Time) time.Duration {
	received := c.replica.LastReceived(c.local)
	if received.Before(c.born) {
		received = c.born
	}
	t := c.timeouts()
	stalled := now.Sub(received) - t.Stale
	switch {
	case c.lostAt.IsZero():
	case c.hadQuorum:
		// Do not subtract the time for a membership change, because the other nodes have been waiting since
		// before this node lost quorum.
		stalled = max(stalled, now.Sub(c.lostAt))
	default:
		stalled = max(stalled, now.Sub(c.lostAt)-t.Membership)
	}
	return max(stalled, 0)
}

// peers describes which nodes this node can reach on the cluster network.
type peers struct {
	unreachable cluster.NodeIDs // configured nodes that are unreachable
	outside     cluster.NodeIDs // reachable nodes outside this node's membership
	inside      int             // size of this node's membership, including itself
	majority    bool            // that membership has more than half of the votes
}

// newPeers compares the membership and the reachable nodes with cluster.conf.
func newPeers(c *conf.Config, local cluster.NodeID, inRing, reachable cluster.NodeIDs) peers {
	p := peers{inside: 1 + len(inRing), majority: c.HasNodeMajority(inRing.With(local))}
	for _, n := range c.Nodes {
		switch {
		case n.ID == local:
		case !reachable.Has(n.ID):
			p.unreachable = p.unreachable.With(n.ID)
		case !inRing.Has(n.ID):
			p.outside = p.outside.With(n.ID)
		}
	}
	return p
}

// inTheWay reports whether this node may be keeping the others from forming a membership: one node is
// unreachable, and another is reachable but not a member. In corosync's Totem protocol all members must
// reach each other. A node that reaches only some members makes the others restart the protocol forever.
func (p peers) inTheWay() bool { return len(p.unreachable) > 0 && len(p.outside) > 0 }

// stallTimeout returns how long a node that blocks the others (see inTheWay) stays stalled before it stops its
// corosync. Two nodes that cannot reach each other must not both stop. A node therefore waits one step for
// each other node in its membership. To break a tie, a node that is not alone waits one more step if its ID is
// lower than those of the unreachable nodes. A step is the time that the others need to form a membership
// after one node has left.
func (p peers) stallTimeout(c *conf.Config, local cluster.NodeID) time.Duration {
	steps := p.inside - 1
	if steps > 0 && len(p.unreachable) > 0 && local < p.unreachable[0] {
		steps++
	}
	t := timing.Derive(c.Timing())
	wait := time.Duration(steps) * t.Membership
	// A node in the majority waits longer, so that the node outside the majority stops its corosync first.
	if p.majority {
		wait += t.LinkRecovery
	}
	return wait
}

// LeaveRing is the effect that stops this node's corosync, so that the other nodes can form a membership.
type LeaveRing struct{}

// Peers processes a probe of the cluster network: `inRing` lists the other nodes in this node's corosync
// membership, and `reachable` lists the reachable nodes. Call Peers every second while the node is stalled, and
// once afterwards. Peers logs the unreachable nodes, and emits LeaveRing if this node keeps the others from
// forming a membership.
func (c *Core) Peers(now time.Time, inRing, reachable cluster.NodeIDs) []Effect {
	c.begin(now)
	stalled := c.Stalled(now)
	if stalled == 0 {
		if c.stall.logged != "" {
			c.ringNote(cluster.Success, "this node is in a quorate membership again")
		}
		c.stall = stall{}
		return c.end()
	}
	p := newPeers(c.Conf(), c.local, inRing, reachable)
	if text := p.describe(c.Conf()); text != c.stall.logged {
		c.stall.logged, c.stall.sights = text, 0
		c.ringNote(cluster.Failure, text)
	}
	c.stall.sights++
	if p.inTheWay() && c.stall.sights >= timing.PeerSamples && stalled >= p.stallTimeout(c.Conf(), c.local) && !c.stall.left {
		c.stall.left = true
		c.ringNote(cluster.Failure, fmt.Sprintf("stopping corosync so that the other nodes can form a membership: this node cannot reach %s but still reaches %s; check the cluster network",
			names(c.Conf(), p.unreachable), names(c.Conf(), p.outside)))
		c.emit(LeaveRing{})
	}
	return c.end()
}

// stall is the state of a node that cannot form a working membership.
type stall struct {
	logged string // the latest logged description of the peers
	sights int    // number of consecutive probes that gave this description
	left   bool
}

// ringNote adds a message about the membership to this node's log and history.
func (c *Core) ringNote(result cluster.Result, text string) {
	c.log(LevelWarn, text)
	c.emit(rgmanager.History{Entry: cluster.Entry{Began: c.timestamp(), Ended: c.timestamp(), What: cluster.EntryRing, From: c.local, Result: result, Reason: text}})
}

// describe describes p for the log.
func (p peers) describe(c *conf.Config) string {
	text := "this node is not in a working quorate membership"
	if len(p.unreachable) > 0 {
		text += "; unreachable: " + names(c, p.unreachable)
	}
	if len(p.outside) > 0 {
		text += "; reachable but not members: " + names(c, p.outside)
	}
	return text
}

func names(c *conf.Config, ids cluster.NodeIDs) string {
	var all []string
	for _, id := range slices.Sorted(slices.Values(ids)) {
		all = append(all, c.NodeName(id))
	}
	return fmt.Sprint(all)
}
