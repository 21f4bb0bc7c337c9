package cluster

// Counters is what a node's cmand has counted since it started, and how it keeps up. It
// travels as the answer to GET /v1/counters.
type Counters struct {
	Since int64   `json:"since"` // when it started, seconds since the epoch
	Done  []Count `json:"done"`  // sorted by its fields, from the first on

	Decisions    int     `json:"decisions"`        // on messages of the ring
	DecisionTime float64 `json:"decision_seconds"` // of all of them
	// HistoryLag is how long the oldest entry of the history waits to be written to the
	// disk, milliseconds.
	HistoryLag int64 `json:"history_lag_ms"`
}

// Count is how often one thing was done, as in the history.
type Count struct {
	What    string  `json:"what"`
	Service string  `json:"service,omitempty"`
	Node    NodeID  `json:"node,omitempty"` // fence: the victim
	Result  Result  `json:"result"`
	Number  int     `json:"number"`
	Seconds float64 `json:"seconds"` // that it took in all
}
