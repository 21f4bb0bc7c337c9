package cluster

import "errors"

// EpochStamp is the record on the quorum disk from which a node learns whether its durable state, such as
// cluster.conf, is current. It counts in epochs: each new quorum gets a higher epoch number (package epoch).
type EpochStamp struct {
	Epoch uint64 // the latest epoch
	// A new epoch begins when a node first misses a change of the durable state. Missed is the latest such
	// epoch. A node that
	// was up to date in that epoch or a later one has missed nothing. If Missed is 0, Epoch is used instead,
	// because release 0.3 did not store this field.
	Missed uint64 `json:",omitempty"`
	// Serial numbers the latest change that every up-to-date node has stored. Such a change begins no epoch. A node
	// with a lower serial has lost state, as after a restore from a disk image.
	Serial int64 `json:",omitempty"`
}

// Needed returns the epoch that a node must have reached to be up to date.
func (s EpochStamp) Needed() uint64 {
	if s.Missed == 0 {
		return s.Epoch
	}
	return s.Missed
}

// Merge returns a stamp that is at least as recent as both s and `other`.
func (s EpochStamp) Merge(other EpochStamp) EpochStamp {
	return EpochStamp{max(s.Epoch, other.Epoch), max(s.Needed(), other.Needed()), max(s.Serial, other.Serial)}
}

// ErrNoVote means that a node has read the stamp, but does not cast the vote of the quorum disk.
var ErrNoVote = errors.New("the quorum disk does not vote for this node")
