package cluster

import "time"

// Pulse is what the witness of a pair shows of the other node.
type Pulse struct {
	Boot  uint64 // identifies the boot in which the node wrote last; 0 if that is unknown
	Beats bool   // the node is writing heartbeats
	// Lag is how much longer than usual Beats can outlast the node, because the witness is slow.
	Lag time.Duration `json:",omitempty"`
}

// Continues reports whether the node still runs in the boot of an earlier pulse.
func (p Pulse) Continues(earlier Pulse) bool {
	return p.Beats && (earlier.Boot == 0 || earlier.Boot == p.Boot)
}

// StillWrites explains why a power-off does not count while the pulse continues.
const StillWrites = "the agent reported success, but the node still writes to the witness"
