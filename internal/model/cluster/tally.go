package cluster

// Tally is the count of votes, as the ring itself makes it.
type Tally struct {
	Expected int  // votes of all nodes
	Total    int  // of the nodes in the ring and the quorum device
	Quorum   int  // votes needed
	Quorate  bool //
	TwoNode  bool // two nodes, of which one is enough
	// Nodes are the votes of the nodes that the ring has seen; nil: not known.
	Nodes map[NodeID]int
	// Links says of other nodes whether this one hears them, on each link; those of which
	// the ring does not say it are missing.
	Links map[NodeID][]bool
}
