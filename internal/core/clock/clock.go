// Package clock derives one cluster time from the timestamps of ordered messages.
//
// Cluster time begins with the first timestamp and never goes back. It advances by the time that
// has passed on a sender's clock. A clock that jumps further than the longest pause between two
// messages advances nothing, and is calibrated against cluster time again.
//
// Administrators see the time of the median clock, which is cluster time plus a shift.
package clock

// Time is a time or a duration in milliseconds.
type Time = int64

const (
	// maxAdvance is the most that one timestamp can advance cluster time. It is about the
	// longest pause between messages in a working cluster.
	maxAdvance = 30_000
	// stampGap is the longest regular interval between two timestamps of a node.
	stampGap = 5000
	// maxDrift is the reciprocal of the highest rate at which a clock is assumed to fall behind.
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
	// Told is the skew that was last logged, or 0 if the clock counts as synchronized.
	Told Time `json:",omitempty"`
	// Stamp is the latest timestamp, or 0 if the next one must count as current.
	Stamp Time `json:",omitempty"`
}

// NewNode calibrates the clock of a node that has sent its first timestamp. others are the known
// clocks, in the order of the node IDs.
func (s *Shared) NewNode(at Time, others []*Node) *Node {
	if s.Now == 0 {
		s.Now = at
	}
	return &Node{Base: commonBase(at-s.Now, others)}
}

// Observe advances cluster time by a timestamp, and updates the sender's offset and the shift.
// all are the known clocks in the order of the node IDs, and members are those of the members.
//
// Messages that corosync held back during a membership change arrive with old timestamps. Unlike
// those of a clock that was set back, they continue the node's regular sequence.
func (s *Shared) Observe(sender *Node, at Time, all, members []*Node) {
	interval := at - sender.Stamp
	regular := sender.Stamp != 0 && interval >= 0 && interval <= stampGap
	if passed := at - sender.Base - s.Now; passed > 0 && passed <= maxAdvance {
		s.Now += passed
		// An irregular clock may have been set forward, which puts the others behind. A forgotten
		// timestamp alone is no sign of that, or the nodes would forget each other's forever.
		onlyForgotten := sender.Stamp == 0 && passed <= stampGap
		if !regular && !onlyForgotten {
			for _, n := range all {
				n.Stamp = 0
			}
		}
	}
	offset := at - s.Now
	if regular {
		offset = max(offset, sender.Last-interval/maxDrift)
	}
	sender.Stamp, sender.Last = at, offset
	if distance(offset, sender.Base) > maxAdvance {
		sender.Base = commonBase(offset, all)
	}
	s.setShift(s.median(members))
}

// commonBase returns the base for a clock with that offset. Clocks that agree share one
// base, so that the phase of their heartbeats does not appear as an offset.
func commonBase(offset Time, all []*Node) Time {
	for _, n := range all {
		if distance(offset, n.Base) <= stampGap {
			return n.Base
		}
	}
	return offset
}

func distance(a, b Time) Time { return max(a-b, b-a) }
