package cluster

import (
	"slices"
	"time"
)

// ShortLease is the short lease of a cluster with a witness (timing.ShortLease), as one node sees it.
type ShortLease struct {
	InForce bool   `json:"in_force"`         // all members offer it
	Problem string `json:"reason,omitempty"` // why it is not active
	// PowerOnly is set if a node has no hardware watchdog, so that only power fencing follows its lease at once.
	PowerOnly bool `json:"power_only,omitempty"`
	// Lapsed is set while this node's own lease has run out.
	Lapsed bool `json:"lapsed,omitempty"`
	// Lost has the lost nodes that had two paths. In a pair, Peer repeats the other node if it is bound by its lease.
	Lost []LostLease `json:"lost,omitempty"`
	Peer LostLease   `json:"peer,omitzero"`
}

// LostLease is what the witness shows of a lost node that had two paths. The times are in Unix seconds.
type LostLease struct {
	Node NodeID `json:"nodeid,omitempty"`
	// LapsesAt is when the node kills its VMs, and its fencing begins. It is 0 if the node is not bound by a lease.
	LapsesAt int64 `json:"lapses_at,omitempty"`
	EndsAt   int64 `json:"ends_at,omitempty"` // its watchdog has acted; 0 for a virtual host
	Lapsed   bool  `json:"lapsed,omitempty"`  // the witness has confirmed LapsesAt
	// OverdueAt is when the node will have been silent on both paths for as long as the lease. That proves nothing.
	OverdueAt int64 `json:"overdue_at,omitempty"`
	Overdue   bool  `json:"overdue,omitempty"` // the witness has confirmed OverdueAt
}

// Of returns the entry of a lost node, or the zero value.
func (s ShortLease) Of(id NodeID) LostLease {
	if i := slices.IndexFunc(s.Lost, func(l LostLease) bool { return l.Node == id }); i >= 0 {
		return s.Lost[i]
	}
	return LostLease{}
}

// Advances reports whether a lease has lapsed, or a node has become overdue, since an earlier status.
func (s ShortLease) Advances(earlier ShortLease) bool {
	advances := func(l LostLease) bool {
		before := earlier.Of(l.Node)
		return l.Lapsed && !before.Lapsed || l.Overdue && !before.Overdue
	}
	return s.Lapsed && !earlier.Lapsed || slices.ContainsFunc(s.Lost, advances)
}

// ShortLease returns the short lease of a witness, and otherwise the zero value. It accepts nil.
func (d *QuorumDevice) ShortLease() ShortLease {
	if d == nil || d.Disk == nil {
		return ShortLease{}
	}
	return d.Disk.ShortLease
}

// Cable is what cmand knows about this host's network. Direct, AllLinks, Heard, Sampled and PeerDown concern the other
// node of a pair. The times are those of the boot clock.
type Cable struct {
	Cards    int  `json:",omitempty"` // the network cards with a carrier below the cluster addresses
	CutOff   bool `json:",omitempty"` // a local service has lost its uplink
	Direct   bool // a direct cable carries a cluster link
	AllLinks bool // packets arrive on every link
	// No packet has arrived between Heard and Sampled.
	Heard, Sampled time.Duration
	// PeerDown is set if the other node's cmand has left in order or has been fenced.
	PeerDown bool
	Since    time.Duration // this cmand did not run before
}
