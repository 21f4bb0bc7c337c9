package cluster

// Tally is the vote count as corosync reports it.
type Tally struct {
	Expected int // expected votes; by default those of all nodes and the quorum device
	Total    int // votes of the online nodes and the quorum device
	Quorum   int // votes needed for quorum
	Quorate  bool
	TwoNode  bool // two_node mode: one of the two nodes is enough for quorum
	// Nodes holds the votes of each node that corosync has seen. It is nil if they are unknown.
	Nodes map[NodeID]int
	// Links reports, for each other node and each link, whether this node can reach that node. Nodes for
	// which corosync reports no link status are omitted.
	Links map[NodeID][]bool
}
