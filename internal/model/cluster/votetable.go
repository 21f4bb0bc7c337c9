package cluster

// VoteTable is the corosync membership and its votes, as one node's cmand sees them. cman_tool displays
// it. It is the response to GET /v1/membership.
type VoteTable struct {
	Cluster  Info     `json:"cluster"`
	Local    NodeID   `json:"local"`
	Quorate  bool     `json:"quorate"`
	TwoNode  bool     `json:"two_node,omitempty"`
	Leaving  bool     `json:"leaving,omitempty"` // this node has been asked to leave the cluster
	Expected int      `json:"expected_votes"`
	Total    int      `json:"total_votes"` // votes of the online nodes and the quorum device
	Quorum   int      `json:"quorum"`      // votes needed for quorum
	Manager  bool     `json:"manager"`     // the resource manager runs on this node
	Nodes    []Voter  `json:"nodes"`       // sorted by ID
	LoopLag  int64    `json:"loop_lag_ms"` // longest delay of this node's event loop in the last minute
	Groups   []string `json:"multicast"`   // multicast addresses, one for each link

	Device *QuorumDevice `json:"quorum_device,omitempty"` // nil if there is none
}

// Voter is one node in a VoteTable.
type Voter struct {
	Name        string   `json:"name"`
	ID          NodeID   `json:"id"`
	Online      bool     `json:"online"` // in the current corosync membership
	Votes       int      `json:"votes"`
	Joined      int64    `json:"joined"`          // when the local node saw this node join, in Unix seconds; 0 if it is offline
	Incarnation uint64   `json:"incarnation"`     // sequence number of the membership it last joined; 0 if never seen
	Addresses   []string `json:"addresses"`       // one per link; names that do not resolve are omitted
	Links       []bool   `json:"links,omitempty"` // per link, whether the local node can reach it; empty if unknown
}
