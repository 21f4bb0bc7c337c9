package cluster

import "time"

// ShortLease is the short lease of a pair with a witness (timing.ShortLease), as one node sees it.
type ShortLease struct {
	InForce bool   `json:"in_force"`         // both nodes offer it
	Problem string `json:"reason,omitempty"` // why it is not active
	// PowerOnly is set if a node has no hardware watchdog, so that only power fencing follows its lease at once.
	PowerOnly bool `json:"power_only,omitempty"`
	// Lapsed is set while this node's own lease has run out.
	Lapsed bool `json:"lapsed,omitempty"`
	// Peer is set while the other node is lost, and bound by its lease.
	Peer LostLease `json:"peer,omitzero"`
}

// LostLease is the short lease of a lost node. The times are in Unix seconds.
type LostLease struct {
	LapsesAt int64 `json:"lapses_at"`         // the node kills its VMs, and its fencing begins
	EndsAt   int64 `json:"ends_at,omitempty"` // its watchdog has acted; 0 for a virtual host
	Lapsed   bool  `json:"lapsed,omitempty"`  // the witness has confirmed LapsesAt
}

// ShortLease returns the short lease of a witness, and otherwise the zero value. It accepts nil.
func (d *QuorumDevice) ShortLease() ShortLease {
	if d == nil || d.Disk == nil {
		return ShortLease{}
	}
	return d.Disk.ShortLease
}

// Cable is what cmand knows about the cluster links to the other node of a pair. The times are those of the boot clock.
type Cable struct {
	Direct   bool // a direct cable carries a cluster link
	AllLinks bool // packets arrive on every link
	// No packet has arrived between Heard and Sampled.
	Heard, Sampled time.Duration
	// PeerDown is set if the other node's cmand has left in order or has been fenced.
	PeerDown bool
	Since    time.Duration // this cmand did not run before
}
