package cluster

// Stamp is what the quorum disk knows about the cluster's durable state.
type Stamp struct {
	Epoch uint64 // the latest epoch
	// Missed is the latest epoch that began with a change which some node lacked. A node that was
	// complete in this epoch or a later one has missed nothing. 0 means Epoch, as in release 0.3.
	Missed uint64 `json:",omitempty"`
}

// Needed is the epoch that a node must have reached.
func (s Stamp) Needed() uint64 {
	if s.Missed == 0 {
		return s.Epoch
	}
	return s.Missed
}

// Merge returns a stamp that is at least as late as both.
func (s Stamp) Merge(other Stamp) Stamp {
	return Stamp{max(s.Epoch, other.Epoch), max(s.Needed(), other.Needed())}
}
