package cluster

// Entry records one operation that completed, failed or was refused. It is one line of clustat --history.
type Entry struct {
	Began   int64     `json:"began"` // Began and Ended are in milliseconds since the epoch
	Ended   int64     `json:"ended"`
	Service string    `json:"service,omitempty"` // full name; empty if the entry concerns a node or the cluster
	What    EntryKind `json:"what"`
	By      string    `json:"by,omitempty"` // the requesting user and node, e.g. root@node1; empty if cmand initiated it
	From    NodeID    `json:"from,omitempty"`
	To      NodeID    `json:"to,omitempty"` // for fencing, the fenced node
	Result  Result    `json:"result"`
	Reason  string    `json:"reason,omitempty"` // why the operation ran, and what went wrong; only for display
	// NodeName is the name of node To, in an entry about a node. It stays available after the node is
	// removed from the cluster.
	NodeName string `json:"node_name,omitempty"`
	// Failure is the latest resource failure of the service during the operation, or nil.
	Failure *ResourceFailure `json:"failure,omitempty"`
	// Found is set if a start has found the service running on To, so that no node was chosen.
	Found bool `json:"found,omitempty"`
	// Version is the config_version that an update has proposed. Read it through Entry.NewVersion.
	Version int `json:"config_version,omitempty"`
	// Fence is set for EntryFence since release 0.9. Read it through Entry.Fencing.
	Fence *FenceReport `json:"fence,omitempty"`
}

// Redacted returns the entry with `redact` applied to the texts that can hold a program's output.
func (e Entry) Redacted(redact func(string) string) Entry {
	e.Reason = redact(e.Reason)
	if e.Fence != nil {
		report := *e.Fence
		report.Cause, report.Error = redact(report.Cause), redact(report.Error)
		e.Fence = &report
	}
	return e
}

// Candidate rates a node as a target for a service.
type Candidate struct {
	Node NodeID `json:"node"`
	// Score is illegal, good, better or best
	// (docs/dev/rhcs/rgmanager.md, "Failover domains and choice of node").
	Score  string `json:"score"`
	Reason string `json:"reason,omitempty"` // why the score is not higher, or why the node is ineligible
}

// DryRun is the predicted outcome of a request, assuming that nothing fails.
type DryRun struct {
	Steps      []string    `json:"steps"` // descriptions of the planned steps and their nodes, in order
	Candidates []Candidate `json:"candidates,omitempty"`
	Problem    string      `json:"problem,omitempty"`   // why the request cannot be carried out
	Warnings   []string    `json:"warnings,omitempty"`  // warnings of the readiness check; they do not affect the result
	Target     NodeID      `json:"target,omitempty"`    // the node that the manager has chosen for a migration without a target
	NotReady   bool        `json:"not_ready,omitempty"` // a step is predicted to fail; the real request would still try it
	Later      []LaterMove `json:"later,omitempty"`     // the later moves of the requested service, and those that the request causes
}
