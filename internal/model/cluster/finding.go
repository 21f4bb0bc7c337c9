package cluster

// Severities of a [Finding].
const (
	FoundError   = "error"   // something does not work, or will fail when it is needed
	FoundWarning = "warning" // the cluster works, but only until something else fails
	FoundAdvice  = "advice"  // nothing is wrong, but an improvement is possible
)

// Finding is one result that `cmand doctor` reports.
type Finding struct {
	Severity string `json:"severity"`
	Node     string `json:"node"`              // name in cluster.conf; empty for the whole cluster
	Check    string `json:"check"`             // the check that produced the finding
	Text     string `json:"text"`              // one sentence
	Command  string `json:"command,omitempty"` // a command that fixes the problem or shows details
	Peer     string `json:"peer,omitempty"`    // the other node that the finding is about
	// Alarm and Action are set if the finding is an alarm: its code, and what to do.
	Alarm  string `json:"alarm,omitempty"`
	Action string `json:"action,omitempty"`
}

// Examination is the result of the doctor checks on one node. It contains no secrets.
type Examination struct {
	Node     string    `json:"node"`
	Findings []Finding `json:"findings"`
	// Facts are the values to compare with other nodes, keyed by subject and then by item. For example,
	// Facts["release"]["corosync"] is the version of corosync.
	Facts map[string]map[string]string `json:"facts"`
}
