package cluster

// Backup is the state of a VM's daily backup. Its times are in seconds since the epoch.
type Backup struct {
	// Since is the end of the latest successful backup. Before the first one, it is when the VM was added to the backups.
	Since int64 `json:"since,omitempty"`
	// Began is the beginning of the latest attempt that has a result.
	Began int64 `json:"began,omitempty"`
	// Node is the node that is saving the VM, or 0. BootID is that node's.
	Node   NodeID `json:"node,omitempty"`
	BootID string `json:"boot_id,omitempty"`
	// Failure is set from a failed or overdue backup until one succeeds. It continues "the VM was not saved".
	Failure string `json:"failure,omitempty"`
}

// BackupReport is a node's report between two groups of backups. A VM of the earlier group that has no result was skipped.
type BackupReport struct {
	Ended []BackupResult `json:"ended,omitempty"`
	Next  []string       `json:"next,omitempty"` // the services that the node saves now
}

// BackupResult is the result of one backup.
type BackupResult struct {
	Service string `json:"service"`
	Began   int64  `json:"began"`
	Failure string `json:"failure,omitempty"` // empty after a success
}
