package replica

import (
	"cmp"

	"fangnetz/internal/model/cluster"
)

// Claim describes how recent a member's state is. In a view change, the member with the greatest claim
// becomes the coordinator, and all members adopt its state and cluster.conf. No acknowledged change is lost
// if the new quorum contains a member of the latest quorum. Majorities always overlap; package epoch handles
// two_node and quorum devices, whose quorums need not.
type Claim struct {
	Live         bool           // the member is in a running cluster, and had quorum until this view
	Epoch        uint64         // number of its latest established quorum: one whose epoch a majority stored
	Version      int            // config_version that was active in that quorum, or that of its cluster.conf
	ConfigActive bool           // the field Version was active in that quorum, and is not a local edit
	Promised     uint64         // epoch of the latest quorum that it joined, established or not
	FabricFenced bool           // the member knows that it is fabric-fenced
	Stateful     bool           // the member has replicated state, not only a cluster.conf
	Applied      uint64         // number of events that its manager has applied
	Node         cluster.NodeID // breaks ties: the lowest ID wins
}

// Compare returns a negative number if c is less than d, and a positive one if c is greater. It compares the
// fields in the order of their declaration.
func (c Claim) Compare(d Claim) int {
	return cmp.Or(
		compareBool(c.Live, d.Live),
		cmp.Compare(c.Epoch, d.Epoch),
		cmp.Compare(c.Version, d.Version),
		compareBool(c.ConfigActive, d.ConfigActive),
		cmp.Compare(c.Promised, d.Promised),
		compareBool(d.FabricFenced, c.FabricFenced),
		compareBool(c.Stateful, d.Stateful),
		cmp.Compare(c.Applied, d.Applied),
		cmp.Compare(d.Node, c.Node))
}

// compareBool puts false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
