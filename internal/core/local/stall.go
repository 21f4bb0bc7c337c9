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

// Stalled is for how long this node has been in no quorate ring, or in one that
// does not carry its messages, beyond what a change of the ring takes; 0 while all
// is well.
func (c *Core) Stalled(now time.Time) time.Duration {
	heard := c.replica.LastHeard(c.local)
	if heard.Before(c.born) {
		heard = c.born
	}
	t := c.timeouts()
	stalled := now.Sub(heard) - t.Stale
	switch {
	case c.lostAt.IsZero():
	case c.hadQuorum: // the other nodes have been waiting since before the loss
		stalled = max(stalled, now.Sub(c.lostAt))
	default:
		stalled = max(stalled, now.Sub(c.lostAt)-t.Membership)
	}
	return max(stalled, 0)
}

// peers is what a node sees on the network of the ring.
type peers struct {
	unheard  cluster.NodeIDs // of the configuration
	outside  cluster.NodeIDs // heard, and not in our ring
	inside   int             // nodes in our ring, this one included
	majority bool            // they have more than half of the votes
}

// newPeers compares what is heard with cluster.conf.
func newPeers(c *conf.Config, local cluster.NodeID, inRing, heard cluster.NodeIDs) peers {
	p := peers{inside: 1 + len(inRing), majority: c.HasNodeMajority(inRing.With(local))}
	for _, n := range c.Nodes {
		switch {
		case n.ID == local:
		case !heard.Has(n.ID):
			p.unheard = p.unheard.With(n.ID)
		case !inRing.Has(n.ID):
			p.outside = p.outside.With(n.ID)
		}
	}
	return p
}

// inTheWay reports whether this node may be what keeps the others from forming
// a ring: it does not hear a node, and one that it hears is not in its ring. In
// totem all members of a ring must hear each other; a node that hears only some
// makes them begin again for ever.
func (p peers) inTheWay() bool { return len(p.unheard) > 0 && len(p.outside) > 0 }

// patience is how long such a node stalls before it leaves. Two nodes that do not hear
// each other must not both leave. So a node waits one step for each node that has
// formed a ring with it, and of two equals the lower id waits one more. A step is the
// time that the others need to form a ring once one has gone.
func (p peers) patience(c *conf.Config, local cluster.NodeID) time.Duration {
	steps := p.inside - 1
	if steps > 0 && len(p.unheard) > 0 && local < p.unheard[0] {
		steps++
	}
	t := timing.Derive(c.Timing())
	wait := time.Duration(steps) * t.Membership
	if p.majority { // the excluded node withdraws first
		wait += t.LinkRecovery
	}
	return wait
}

// LeaveRing has this node end its corosync: it is in the way of the others.
type LeaveRing struct{}

// Peers takes what a node that has stalled sees on the network of the ring, as
// Ring.Peers has it. It is to be called each second, until Stalled is 0 again. It
// says which nodes do not hear each other, and takes this node out of the way of the
// others.
func (c *Core) Peers(now time.Time, inRing, heard cluster.NodeIDs) []Effect {
	c.begin(now)
	stalled := c.Stalled(now)
	if stalled == 0 {
		if c.stall.said != "" {
			c.ringNote(cluster.Success, "this node is in a quorate membership again")
		}
		c.stall = stall{}
		return c.end()
	}
	p := newPeers(c.Conf(), c.local, inRing, heard)
	if text := p.words(c.Conf()); text != c.stall.said {
		c.stall.said, c.stall.sights = text, 0
		c.ringNote(cluster.Failure, text)
	}
	c.stall.sights++
	if p.inTheWay() && c.stall.sights >= timing.PeerSamples && stalled >= p.patience(c.Conf(), c.local) && !c.stall.left {
		c.stall.left = true
		c.ringNote(cluster.Failure, fmt.Sprintf("stopping corosync so that the other nodes can form a membership: this node cannot reach %s but still reaches %s; check the cluster network",
			names(c.Conf(), p.unheard), names(c.Conf(), p.outside)))
		c.emit(LeaveRing{})
	}
	return c.end()
}

// stall is what a core remembers of a ring that does not come about.
type stall struct {
	said   string // of it, last
	sights int    // how often in a row the same was seen
	left   bool
}

// ringNote tells the log and this node's history of the ring.
func (c *Core) ringNote(result cluster.Result, text string) {
	c.log(LevelWarn, text)
	c.emit(rgmanager.History{Entry: cluster.Entry{Began: c.stamp(), Ended: c.stamp(), What: "ring", From: c.local, Result: result, Reason: text}})
}

// words says what p means for the ring.
func (p peers) words(c *conf.Config) string {
	text := "this node is not in a working quorate membership"
	if len(p.unheard) > 0 {
		text += "; unreachable: " + names(c, p.unheard)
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
