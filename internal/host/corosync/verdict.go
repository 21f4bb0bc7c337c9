package corosync

import (
	"context"
	"time"
)

// A verdict is votequorum's decision on whether a membership is quorate. votequorum counts a quorum device
// only on the nodes that hold the device's vote, so members can get different verdicts. The replicated state
// needs the same verdict everywhere. A membership therefore counts the device if any member holds the
// device's vote. The first verdict that is multicast in the membership applies to all members.

// votePoll is how often a node without quorum checks whether another member holds the quorum device's vote.
const votePoll = time.Second

// localVerdict is votequorum's verdict on this node.
type localVerdict struct {
	quorumState
	awaited bool // a new membership is not delivered to the daemon until a member multicasts a verdict
}

// announce queues this node's verdict on a new membership for multicast, and reports whether it did. Without
// a quorum device it does nothing, because all members then reach the same verdict.
func (c *Corosync) announce(v quorumState) bool {
	if !c.ringConfig().hasDevice() {
		return false
	}
	c.quorumStates.put(localVerdict{v, true})
	return true
}

// multicastVerdicts multicasts this node's quorum states until Close is called or corosync is lost.
func (c *Corosync) multicastVerdicts(ctx context.Context) {
	// The error is ignored, because the multicast fails only after Close or after corosync was lost.
	send := func(v quorumState) { _ = c.multicast(ctx, v.header(), nil) }
	changes := make(chan quorumState)
	defer close(changes)
	c.wg.Go(func() { debounceQuorumLoss(changes, lossDelay, send) })

	var local localVerdict
	var last quorumState
	var poll <-chan time.Time
	for {
		select {
		case next, ok := <-c.quorumStates.out:
			if !ok {
				return
			}
			local, poll = next, nil
		case <-poll:
			local.awaited = false
		}
		v := local.quorumState
		if set := c.ringConfig(); !v.quorate && set.hasDevice() {
			// After an error, the node remains inquorate until a later poll succeeds.
			v.quorate, _ = answer(ctx, c, func() (bool, error) { return quorateWithSharedVote(set.Nodes) })
			poll = time.After(votePoll)
		}
		if local.awaited {
			send(v)
		} else if v != last {
			changes <- v
		}
		last = v
	}
}

// agreedVerdict returns the common verdict for the membership (ring) at the head of the queue s.events, given
// this node's own verdict. `known` is false until a member's verdict arrives. `overtaken` is true if a later
// membership replaced this one before any verdict arrived.
func (s *sequencer) agreedVerdict(local quorumState) (quorate, known, overtaken bool) {
	if s.announced != local.ring {
		if s.announce == nil || !s.announce(local) {
			return local.quorate, true, false
		}
		s.announced = local.ring
	}
	for _, ev := range s.events {
		switch ev := ev.(type) {
		case ringChange:
			if ev.ring != local.ring {
				return false, false, true
			}
		case frame:
			if h, _, ok := parse(ev.data); ok && h.kind == quorumFrame && h.quorumState().ring == local.ring {
				return h.quorumState().quorate, true, false
			}
		}
	}
	return false, false, false
}
