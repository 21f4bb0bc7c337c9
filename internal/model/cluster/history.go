package cluster

import "strings"

// Entry is one thing that was done, or refused, or failed: a line of clustat
// --history.
type Entry struct {
	Began   int64  `json:"began"` // milliseconds since the epoch, as Ended
	Ended   int64  `json:"ended"`
	Service string `json:"service,omitempty"` // full name; empty: a matter of a node or of the cluster
	// What was done: a verb of clusvcadm, or another of the words that clustat(8) lists.
	What   string `json:"what"`
	By     string `json:"by,omitempty"` // the user and node that asked for it, e.g. root@node1; empty: cmand itself
	From   NodeID `json:"from,omitempty"`
	To     NodeID `json:"to,omitempty"` // fence: the victim
	Result Result `json:"result"`
	Reason string `json:"reason,omitempty"` // why it was done, and what went wrong
	// NodeName is the name that To had, in an entry about a node. It outlasts the node's removal.
	NodeName string `json:"node_name,omitempty"`
	// Failure is what has failed meanwhile of a service, the latest; nil: nothing.
	Failure *ResourceFailure `json:"failure,omitempty"`
}

// FencedBy is the original's word for what fenced the node that a fence entry is about:
// agent, external for fence_node, or override for an administrator's word.
func (e Entry) FencedBy() string {
	switch {
	case e.By == "":
		return "agent"
	case strings.HasSuffix(e.By, "(fence_node)"):
		return "external"
	}
	return "override"
}

// Candidate is what speaks for and against running a service on a node.
type Candidate struct {
	Node   NodeID `json:"node"`
	Score  string `json:"score"`            // illegal, good, better, best (rgmanager, "Failover domains and choice of node")
	Reason string `json:"reason,omitempty"` // why it is not better, or why it is not possible
}

// DryRun is what a request would lead to, if all goes well.
type DryRun struct {
	Steps      []string    `json:"steps"` // in order, for people: what would be done where
	Candidates []Candidate `json:"candidates,omitempty"`
	Problem    string      `json:"problem,omitempty"`   // what stands against it, in words
	Warnings   []string    `json:"warnings,omitempty"`  // from the readiness check; they do not affect the result
	NotReady   bool        `json:"not_ready,omitempty"` // a step is predicted to fail; the real request would still try it
}
