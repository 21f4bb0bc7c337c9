package cluster

// Stamp is the record on the quorum disk of how far the cluster's durable state has advanced.
type Stamp struct {
	Epoch uint64 // the latest epoch
	// Missed is the latest epoch that began with a change that some node did not have. A node that was up
	// to date in this epoch or a later one has missed nothing. 0 means the same as Epoch; release 0.3
	// stored no Missed.
	Missed uint64 `json:",omitempty"`
}

// Needed returns the epoch that a node must have reached to be up to date.
func (s Stamp) Needed() uint64 {
	if s.Missed == 0 {
		return s.Epoch
	}
	return s.Missed
}

// Merge returns a stamp that is at least as recent as both s and other.
func (s Stamp) Merge(other Stamp) Stamp {
	return Stamp{max(s.Epoch, other.Epoch), max(s.Needed(), other.Needed())}
}
