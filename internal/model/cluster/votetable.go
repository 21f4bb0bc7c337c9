package cluster

// VoteTable is what cman_tool shows: the ring and its votes, as one node's
// cmand sees them. It travels as the answer to GET /v1/membership.
type VoteTable struct {
	Cluster  Info     `json:"cluster"`
	Local    NodeID   `json:"local"`
	Quorate  bool     `json:"quorate"`
	TwoNode  bool     `json:"two_node,omitempty"`
	Leaving  bool     `json:"leaving,omitempty"` // this node was told to end
	Expected int      `json:"expected_votes"`
	Total    int      `json:"total_votes"` // of the nodes that are online
	Quorum   int      `json:"quorum"`      // votes needed
	Manager  bool     `json:"manager"`     // services are managed here
	Nodes    []Voter  `json:"nodes"`       // sorted by id
	LoopLag  int64    `json:"loop_lag_ms"` // how late the event loop of this node's cmand was within a minute, at most
	Groups   []string `json:"multicast"`   // multicast addresses, one for each link

	Device *QuorumDevice `json:"quorum_device,omitempty"` // nil: none
}

// Voter is a node of the ring.
type Voter struct {
	Name        string   `json:"name"`
	ID          NodeID   `json:"id"`
	Online      bool     `json:"online"` // in the ring now
	Votes       int      `json:"votes"`
	Joined      int64    `json:"joined"`          // when it came into the ring, as this node saw it: seconds since the epoch, 0: it is not in it
	Incarnation uint64   `json:"incarnation"`     // sequence number of the ring that it came into last, 0: never seen
	Addresses   []string `json:"addresses"`       // one for each link; those that do not resolve are missing
	Links       []bool   `json:"links,omitempty"` // another node's: whether this one hears it, on each link; missing: not known
}
