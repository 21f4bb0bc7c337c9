// Package clock derives one cluster time from the timestamps of ordered messages.
//
// Cluster time begins with the first timestamp and never goes back. It advances by the time that has passed
// on a sender's clock. To measure that, each clock is calibrated: its offset from cluster time is stored. A
// clock that jumps by more than 30 seconds (maxAdvance) does not advance cluster time, and is calibrated
// again.
//
// Administrators see the median of the members' clocks, which is cluster time plus Shared.Shift.
package clock

import "slices"

// Time is a time or a duration in milliseconds.
type Time = int64

const (
	// maxAdvance is the most that one timestamp can advance cluster time, in milliseconds. It is about the
	// longest pause between messages in a working cluster.
	maxAdvance = 30_000
	// timestampGap is the longest interval between two timestamps of a node that counts as regular, in
	// milliseconds.
	timestampGap = 5000
	// maxDrift limits how fast a clock is assumed to fall behind: by at most 1 ms in every maxDrift ms.
	maxDrift = 200
)

// Shared is the cluster time. It is part of the replicated state, so the order of its fields
// is part of the protocol.
type Shared struct {
	// Now is the cluster time, or 0 before the first timestamp.
	Now Time
	// Shift is the time of the median clock minus Now.
	Shift Time `json:",omitempty"`
	// PastShifts are the earlier values of Shift, oldest first.
	PastShifts []pastShift `json:",omitempty"`
}

// Node describes the clock of one node. Base and Last are offsets: the node's time minus cluster time.
type Node struct {
	Base Time // the offset at the latest calibration
	Last Time // the offset at the latest timestamp
	// LoggedSkew is the skew (the difference from the median clock) that was last logged, or 0 if the clock counts
	// as synchronized.
	LoggedSkew Time `json:"Told,omitempty"`
	// Timestamp is the node's latest timestamp. 0 means that the next timestamp sets Last directly, without the
	// correction for delayed messages (see Shared.Observe).
	Timestamp Time `json:"Stamp,omitempty"`
}

// NewNode calibrates the clock of a node that has sent its first timestamp. `others` lists the known
// clocks, in the order of the node IDs.
func (s *Shared) NewNode(at Time, others []*Node) *Node {
	if s.Now == 0 {
		s.Now = at
	}
	return &Node{Base: commonBase(at-s.Now, others)}
}

// Observe advances cluster time by a timestamp, and updates the sender's offset and the shift. `all` lists
// every known clock in the order of the node IDs. `members` lists the clocks of the cluster members.
//
// Messages that corosync held back during a membership change arrive with old timestamps, as if the sender's
// clock had been set back. Unlike in that case, the timestamps still increase in steps of at most timestampGap.
// After such a regular step, the sender's offset therefore falls no faster than maxDrift allows.
func (s *Shared) Observe(sender *Node, at Time, all, members []*Node) {
	interval := at - sender.Timestamp
	regular := sender.Timestamp != 0 && interval >= 0 && interval <= timestampGap
	if passed := at - sender.Base - s.Now; passed > 0 && passed <= maxAdvance {
		s.Now += passed
		// After an irregular interval, the sender's clock may have been set forward, which leaves the other
		// clocks behind cluster time. Clear every Node.Timestamp, so that all offsets are measured again. Do not
		// do so merely because the sender's own Timestamp was cleared, or the nodes would keep clearing each
		// other's Timestamp forever.
		onlyForgotten := sender.Timestamp == 0 && passed <= timestampGap
		if !regular && !onlyForgotten {
			for _, n := range all {
				n.Timestamp = 0
			}
		}
	}
	offset := at - s.Now
	if regular {
		offset = max(offset, sender.Last-interval/maxDrift)
	}
	sender.Timestamp, sender.Last = at, offset
	if distance(offset, sender.Base) > maxAdvance {
		sender.Base = commonBase(offset, all)
	}
	s.setShift(s.median(members))
}

// Stalled reports whether the clocks of all members are so far behind their calibration that none advances cluster
// time. That happens when they were calibrated while old messages were held back, and the sender of those has left.
func (s *Shared) Stalled(members []*Node) bool {
	return !slices.ContainsFunc(members, func(n *Node) bool { return n.Timestamp == 0 || s.Now+n.Base-n.Timestamp <= maxAdvance })
}

// commonBase returns the Node.Base for a clock with the given offset. Clocks that agree share one base, so
// that nodes that send their heartbeats at different moments do not appear to have different clocks.
func commonBase(offset Time, all []*Node) Time {
	for _, n := range all {
		if distance(offset, n.Base) <= timestampGap {
			return n.Base
		}
	}
	return offset
}

func distance(a, b Time) Time { return max(a-b, b-a) }
