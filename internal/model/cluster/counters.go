package cluster

// Counters holds the operation counts and latency figures of one cmand process since it started. It is the
// response to GET /v1/counters.
type Counters struct {
	Since int64   `json:"since"` // start time of cmand, in Unix seconds
	Done  []Count `json:"done"`  // sorted by the fields of Count, in declaration order

	Decisions    int     `json:"decisions"`        // number of deliveries from corosync that were processed
	DecisionTime float64 `json:"decision_seconds"` // total time spent processing those deliveries
	// HistoryLag is how long the oldest unwritten history entry has been waiting to be written to disk, in
	// milliseconds.
	HistoryLag int64 `json:"history_lag_ms"`
}

// Count is the number of history entries with the same operation, service, node and result.
type Count struct {
	What    EntryKind `json:"what"`
	Service string    `json:"service,omitempty"`
	Node    NodeID    `json:"node,omitempty"` // for fencing, the fenced node
	Result  Result    `json:"result"`
	Number  int       `json:"number"`
	Seconds float64   `json:"seconds"` // total duration of these operations
}
