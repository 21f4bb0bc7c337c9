package qdisk

import (
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

// A claim lasts for the lease that its block states. Rivals wait for that lease. With a witness, the node's watchdog
// also ends the node's workloads when the lease expires, unless the node passes the token with a majority.

// lease returns the usual lease. It allows for a settings file of release 0.4, which has no Lease.
func (e *Election) lease() time.Duration { return max(e.set.Lease, e.set.VoteTimeout) }

// offerLease chooses the lease that the next blocks state. A shorter lease applies before it is written, and a longer
// one only afterwards.
func (e *Election) offerLease(now time.Duration) {
	e.offered = e.lease()
	if e.holdsAlone() && e.set.Witness && e.pairKnowsTerms() {
		if e.offered = e.set.LoneLease; e.soleIn != 0 && e.soleIn == e.ring.Seq {
			e.offered = timing.Forever
		}
	}
	e.expires = min(e.expires, now+e.offered)
}

// SetSoleIn records the sequence number of the ring in which cmand knows that the peer is down, or 0. The claim does
// not expire in that ring.
func (e *Election) SetSoleIn(ring uint64) { e.soleIn = ring }

// pairKnowsTerms reports whether the cluster is a pair whose other node reads Terms.
func (e *Election) pairKnowsTerms() bool {
	return len(e.set.NodeVotes) == 2 && e.others()&^e.where(func(p *peer) bool { return p.Format >= termsFormat }) == 0
}

func (e *Election) expireLease(now time.Duration) {
	if e.claim && now > e.expires {
		e.Withdraw(fmt.Sprintf("no heartbeat was written for %v", e.offered))
	}
}

// voteLifetime returns how long a node's vote can outlast its last heartbeat: its lease, followed by votequorum's
// timeout. A corrupt block may hide any lease.
func (e *Election) voteLifetime(p *peer) time.Duration {
	lease := max(e.lease(), p.Lease)
	if p.corrupt {
		lease = max(lease, e.set.LoneLease)
	}
	return lease + e.set.VoteTimeout + e.set.Interval
}

// SilentClaim identifies the last block of a node that may still vote without this node, but has no heartbeat.
type SilentClaim struct {
	Node cluster.NodeID
	Beat uint64
}

// Awaited returns the silent claim for whose lease this node waits, if there is one.
func (e *Election) Awaited() SilentClaim {
	if e.set.Voteless() {
		return SilentClaim{}
	}
	for _, id := range (e.others() &^ e.ring.Members).IDs() {
		if p := &e.peers[id]; !p.corrupt && e.mayVote(p) && p.silent > e.silence() {
			return SilentClaim{id, p.Beat}
		}
	}
	return SilentClaim{}
}

// describeAwaited says until when this node waits for a silent claim.
func (e *Election) describeAwaited(id cluster.NodeID) string {
	p := &e.peers[id]
	if p.Lease >= timing.Forever {
		return fmt.Sprintf("node %d ran the cluster alone and is silent; this node waits until a fence device reports that node off", id)
	}
	text := fmt.Sprintf("node %d had the vote and is silent; this node waits %v", id, e.voteLifetime(p).Round(time.Second))
	if e.set.Witness {
		text += ", or until a fence device reports that node off"
	}
	return text
}

// PoweredOff ends the wait for a claim whose node was found to be off after Awaited had returned it.
func (e *Election) PoweredOff(c SilentClaim) {
	if c.Node != 0 && c == e.Awaited() {
		e.peers[c.Node].off = true
		e.logf("Node %d is powered off; its claim has ended", c.Node)
	}
}

// Guard is what a node's watchdog promises: once the node's lease and its RingLease have both expired, nothing runs
// there after another DeviceTimeout. The zero value promises nothing.
type Guard struct{ RingLease, DeviceTimeout time.Duration }

// SetGuard sets the promise that the next blocks state.
func (e *Election) SetGuard(g Guard) { e.guard = g }

// GuardedUntil returns the time until which the watchdog may let the node's workloads run, given the time that it
// has now. The caller must pass the result to the watchdog before it casts the vote or writes the next block.
func (e *Election) GuardedUntil(now, current time.Duration) time.Duration {
	switch {
	case !e.started:
		return current
	case e.published:
		return e.expires
	}
	return min(current, now+e.offered)
}

// Ended returns the nodes whose watchdog has ended their workloads. Such a node can have renewed neither of its
// leases: it has written no claim, and it has been outside this node's ring.
func (e *Election) Ended() Set {
	if !e.set.Witness || !e.holding {
		return 0
	}
	return (e.others() &^ e.ring.Members) & e.where(func(p *peer) bool {
		return !p.corrupt && p.Guard != Guard{} && e.lastRead >= e.guardedEnd(p)
	})
}

// guardedEnd returns when the watchdog of a node outside the ring has acted, unless that node claims again.
func (e *Election) guardedEnd(p *peer) time.Duration {
	// The settings of this node count too, because the other node may have been unable to write newer ones.
	reset := timing.ResetTime(max(p.Guard.DeviceTimeout, e.set.DeviceTimeout))
	unclaimed := p.claimed + timing.Ended(max(p.Lease, e.set.Lease), reset)
	outside := e.ringSince + timing.Ended(max(p.Guard.RingLease, e.set.RingLease), reset)
	return max(unclaimed, outside)
}
