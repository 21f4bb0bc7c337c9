package wire

import "fmt"

// UpdateAnswer is the response to an Update. The update succeeded if Faults and Problem are empty. Even
// then, Nodes may list members that did not accept it.
type UpdateAnswer struct {
	From int `json:"from"` // the version that was active before
	To   int `json:"to"`   // the version in the new text; 0 if it is unreadable
	// Faults lists the errors in the text, in order, formatted as `cluster.conf:3:5: ...`.
	Faults []string `json:"faults,omitempty"`
	// Warnings are the findings that do not block the update, in the same format.
	Warnings []string `json:"warnings,omitempty"`
	// Undone lists the changes of earlier updates that this one has undone, if it named no base.
	Undone []string `json:"undone,omitempty"`
	// Problem is the reason why the update was refused, as ccs_tool prints it.
	Problem string `json:"problem,omitempty"`
	// Nodes lists the members that did not accept the update, in cluster.conf's order.
	Nodes []NodeProblem `json:"nodes,omitempty"`
}

// UndoWarnings words UpdateAnswer.Undone.
func (a UpdateAnswer) UndoWarnings() (lines []string) {
	for _, change := range a.Undone {
		lines = append(lines, "warning: the update has undone an earlier change: "+change)
	}
	return lines
}

// NodeProblem describes a failure on one node.
type NodeProblem struct {
	Node    string `json:"node"`
	Problem string `json:"problem"`
}

// UpdateNeedsQuorum is the Problem of an update in a partition without quorum
// (docs/dev/rhcs/ccs_tool.md, "RHEL 5: update").
const UpdateNeedsQuorum = "Unable to honor update request. Cluster is not quorate."

// VersionNotGreater returns the Problem of an update whose version is not greater than the active one
// (docs/dev/rhcs/ccs_tool.md, "RHEL 5: update").
func VersionNotGreater(current, proposed int) string {
	return fmt.Sprintf("Proposed updated config file does not have greater version number.\n"+
		"  Current config_version :: %d\n  Proposed config_version:: %d", current, proposed)
}

// LostRace returns the Problem of an update that lost to a concurrent update
// (docs/dev/rhcs/ccs_tool.md, "RHEL 5: update").
func LostRace(old, proposed, winning int) string {
	return fmt.Sprintf("Warning:: Simultaneous update requests detected.\n"+
		"  You have lost the race.\n"+
		"  Old config version :: %d\n  Proposed config version :: %d\n  Winning config version  :: %d\n\n"+
		"Check /etc/cluster/cluster.conf to ensure it contains the desired contents.", old, proposed, winning)
}
