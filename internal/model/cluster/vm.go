package cluster

// VM is a virtual machine as the hypervisor of one node sees it.
type VM struct {
	Name    string `json:"name"`
	UUID    string `json:"uuid"`
	Running bool   `json:"running"` // a QEMU process exists for it: running, paused, blocked, crashed but kept
	State   string `json:"state"`   // as virsh domstate prints it: running, idle, paused, in shutdown, shut off, crashed, pmsuspended
	Reason  string `json:"reason"`  // as virsh domstate --reason prints it, e.g. booted, migrated, shutdown, crashed, I/O error
	// Defined is false for a transient domain.
	Defined bool `json:"defined,omitempty"`
	// Revision changes whenever the VM's state on this node may have changed. Only listings set it.
	Revision uint64 `json:"-"`
}

// VMEvent says that a machine's state changed on this node. It carries
// the state after the change.
type VMEvent struct {
	VM      VM
	Refresh bool // no machine: changes may have been missed, list them all again
	// FilesOnly reports a change in the VM's files. VM has only its name.
	FilesOnly bool
}

// Health is what a status check found out about a machine, or a service.
type Health struct {
	OK bool // it is there: leave it alone
	// Detail says why it is not OK; with OK, what an administrator should see
	// to nevertheless, e.g. "paused, I/O error". It begins with libvirt's words
	// for the state and its reason. Empty: all is well.
	Detail string
	// Fault is set for a VM that exists but does not work. Detail describes it.
	Fault Fault
	// ProgramFailed: the VM runs, and is not OK only because its status_program failed.
	ProgramFailed bool
	// Failure is what has failed when it is not OK, or has just become Partial; nil: Detail says it.
	Failure *ResourceFailure
	// Partial says that resources of a service were given up that are not critical.
	Partial bool
	// FailedResources names those resources, separated by commas.
	FailedResources string
}
