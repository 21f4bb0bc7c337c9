package cluster

import "fmt"

// RingID identifies one corosync membership (a ring). Two nodes that report the same RingID see the same
// set of nodes.
type RingID struct {
	Node NodeID `json:"node"` // the corosync representative, which formed the membership
	Seq  uint64 `json:"seq"`  // increases with every new membership
}

func (r RingID) String() string { return fmt.Sprintf("%d.%x", r.Node, r.Seq) }

// Delivery is one item from the ordered channel, the totally ordered message stream between the cmand
// processes. It holds either a View or a Message, never both. All members of a view receive the same
// deliveries in the same order.
type Delivery struct {
	View    *View
	Message *Message
}

// View is the membership of the ordered channel, together with the quorum state of the underlying corosync
// membership.
type View struct {
	Ring    RingID
	Online  NodeIDs     // nodes in the corosync membership, whether or not their cmand is running
	Members NodeIDs     // nodes whose cmand has joined the channel
	Left    []Departure // members that left since the previous view, sorted by node
	Joined  NodeIDs     // members that were not in this node's previous view
	Quorate bool        // whether votequorum considers the corosync membership quorate
}

// Departure records that a node left the channel, and why.
type Departure struct {
	Node   NodeID
	Reason Reason
}

// Reason distinguishes a clean departure from a failure.
type Reason int

const (
	LeftCleanly Reason = iota + 1 // the node left the channel deliberately
	ProcessDied                   // the node's cmand exited without leaving the channel; its corosync is still online
	NodeDown                      // the node dropped out of the corosync membership
)

func (r Reason) String() string {
	return [...]string{"unknown", "left cleanly", "process died", "node down"}[max(0, min(int(r), 3))]
}

// Message is one ordered message.
type Message struct {
	From NodeID // the member that sent it
	Data []byte // the payload; the receiver may retain the slice
}
