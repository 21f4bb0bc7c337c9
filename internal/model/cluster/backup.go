package cluster

// Backup is the state of a VM's daily backup. Its times are in seconds since the epoch.
type Backup struct {
	// Since is the end of the latest successful backup. Before the first one, it is when the VM was added to the backups.
	Since int64 `json:"since,omitempty"`
	// Began is the beginning of the latest attempt, unless its node went down.
	Began int64 `json:"began,omitempty"`
	// Node is the node that is saving the VM, or 0. BootID is that node's.
	Node   NodeID `json:"node,omitempty"`
	BootID string `json:"boot_id,omitempty"`
	// Failure is set from a failed or overdue backup until one succeeds. It continues "the VM was not saved".
	Failure string `json:"failure,omitempty"`
}
