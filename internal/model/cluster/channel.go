package cluster

import "fmt"

// RingID identifies one membership of the ring. Two nodes that report the
// same RingID have the same members in it.
type RingID struct {
	Node NodeID `json:"node"` // the representative that formed it
	Seq  uint64 `json:"seq"`  // rises with every ring
}

func (r RingID) String() string { return fmt.Sprintf("%d.%x", r.Node, r.Seq) }

// Delivery is one thing that the ordered channel delivers: a View or a
// Message, never both. All nodes of a view see the same deliveries in the
// same order.
type Delivery struct {
	View    *View
	Message *Message
}

// View is a membership of the channel together with the quorum verdict of the
// ring that it stands on.
type View struct {
	Ring    RingID
	Online  NodeIDs     // nodes in the ring, whether their cmand is up or not
	Members NodeIDs     // nodes whose cmand is joined to the channel
	Left    []Departure // since the view before, sorted by node
	Joined  NodeIDs     // not in the view that this node saw before
	Quorate bool        // votequorum's verdict on the ring
}

// Departure says why a node is no longer a member.
type Departure struct {
	Node   NodeID
	Reason Reason
}

// Reason tells a clean departure from a lost one.
type Reason int

const (
	LeftCleanly Reason = iota + 1 // closed its channel
	ProcessDied                   // its cmand ended without leaving the channel; its corosync is still in the ring
	NodeDown                      // lost from the ring
)

func (r Reason) String() string {
	return [...]string{"unknown", "left cleanly", "process died", "node down"}[max(0, min(int(r), 3))]
}

// Message is one ordered message.
type Message struct {
	From NodeID // the member that sent it
	Data []byte // as sent; the receiver may keep it
}
