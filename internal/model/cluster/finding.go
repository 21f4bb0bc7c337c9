package cluster

// Severities of a [Finding].
const (
	FoundError   = "error"   // something does not work, or will not when it is needed
	FoundWarning = "warning" // it works, until something else fails
	FoundAdvice  = "advice"  // nothing is wrong, yet it could be better
)

// Finding is one thing that `cmand doctor` has to say about a node.
type Finding struct {
	Severity string `json:"severity"`
	Node     string `json:"node"`              // as cluster.conf names it; empty: the whole cluster
	Check    string `json:"check"`             // which one found it
	Text     string `json:"text"`              // one sentence
	Command  string `json:"command,omitempty"` // that mends it, or tells more
}

// Examination is what a node found out about itself. No secret is in it.
type Examination struct {
	Node     string    `json:"node"`
	Findings []Finding `json:"findings"`
	// Facts are for the comparison with other nodes: by subject, and there by
	// what they are about.
	Facts map[string]map[string]string `json:"facts"`
}
