package cluster

import "time"

// Pulse is what a witness shows of another node.
type Pulse struct {
	Boot  uint64 // identifies the boot in which the node wrote last; 0 if that is unknown
	Beats bool   // the node is writing heartbeats
	// Lag is how much longer than usual Beats can outlast the node, because the witness is slow.
	Lag time.Duration `json:",omitempty"`
	// Current is set if the witness has just been read, and the node has not ended its heartbeats by itself.
	Current bool `json:",omitempty"`
	// Outside is set if the node has written its latest heartbeat after it had left this node's membership.
	Outside bool `json:",omitempty"`
	// CutOff is set if the node reports that its guests have lost their uplink.
	CutOff bool `json:",omitempty"`
	// Leased is set while the node's short lease is about to prove that it runs nothing, and Ended once it has.
	Leased bool `json:",omitempty"`
	Ended  bool `json:",omitempty"`
}

// Continues reports whether the node still runs in the boot of an earlier pulse.
func (p Pulse) Continues(earlier Pulse) bool {
	return p.Beats && (earlier.Boot == 0 || earlier.Boot == p.Boot)
}

// Overdue reports whether the heartbeats of a node that is off would have ended by now. On a fast witness, they end
// by the deadline.
func (p Pulse) Overdue(now, deadline time.Time) bool { return !now.Before(deadline.Add(p.Lag)) }

// Interrupted reports whether the heartbeats of an earlier pulse have ended, and not by the fault that has cut the node
// off. On a slow witness, Beats outlasts that fault.
func (p Pulse) Interrupted(earlier Pulse) bool {
	return earlier.Beats && earlier.Current && p.Current && p.Outside && !p.Continues(earlier)
}

// StillWrites explains why a power-off does not count while the pulse continues.
const StillWrites = "the agent reported success, but the node still writes to the witness"
