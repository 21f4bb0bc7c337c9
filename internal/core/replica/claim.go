package replica

import (
	"cmp"

	"fangnetz/internal/model/cluster"
)

// Claim is what a member brings to a view change. The greatest of all claims
// makes its holder the coordinator, whose state and cluster.conf become those of
// all members: nothing that was acknowledged is lost, because a quorum
// always has a member of the latest one.
type Claim struct {
	Live     bool           // of a running cluster: it has been in the quorum up to this view
	Epoch    uint64         // of the latest quorum that was established
	Version  int            // config_version in force there, or of its cluster.conf
	InForce  bool           // that was in force in that quorum, and is no edit
	Promised uint64         // of the latest quorum that it was in
	CutOff   bool           // from its storage, as far as it knows
	Stateful bool           // it has more to tell than its cluster.conf
	Applied  uint64         // events that its manager has seen
	Node     cluster.NodeID // of equals the lowest
}

// Compare is negative when c is less than d, positive when it is greater, in the
// order of the fields.
func (c Claim) Compare(d Claim) int {
	return cmp.Or(
		compareBool(c.Live, d.Live),
		cmp.Compare(c.Epoch, d.Epoch),
		cmp.Compare(c.Version, d.Version),
		compareBool(c.InForce, d.InForce),
		cmp.Compare(c.Promised, d.Promised),
		compareBool(d.CutOff, c.CutOff),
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
