package cluster

// VM is a virtual machine as the hypervisor of one node sees it.
type VM struct {
	Name    string `json:"name"`
	UUID    string `json:"uuid"`
	Running bool   `json:"running"` // a QEMU process exists: running, paused, blocked, or crashed and preserved
	State   string `json:"state"`   // as virsh domstate prints it: running, idle, paused, in shutdown, shut off, crashed, pmsuspended
	Reason  string `json:"reason"`  // as virsh domstate --reason prints it, e.g. booted, migrated, shutdown, crashed, I/O error
	// Defined is false for a transient domain.
	Defined bool `json:"defined,omitempty"`
	// Revision changes whenever the VM's state on this node may have changed. It is set only in the
	// hypervisor's list of all VMs.
	Revision uint64 `json:"-"`
}

// OffVM is a VM that has no QEMU process on a node, and that libvirt will not start there.
type OffVM struct {
	HasState bool // the node may have UEFI variables or a TPM of the VM
}

// VMEvent reports that the state of a VM changed on this node. It carries the new state.
type VMEvent struct {
	VM      VM
	Refresh bool // changes may have been missed, so all VMs must be listed again; VM is empty
	// FilesOnly is set if only the VM's state files have changed, such as its definition, snapshot metadata,
	// UEFI variables or TPM state. VM then holds only the name.
	FilesOnly bool
}

// Health is the result of a status check of a VM or a service.
type Health struct {
	OK bool // the VM or service is active and needs no recovery
	// Detail explains why OK is false. If OK is true, Detail describes a condition that needs an
	// administrator's attention anyway, e.g. "paused, I/O error". Detail is empty if there is no problem.
	Detail string
	// Off is set for a VM without a process. It is libvirt's reason for "shut off", or Undefined.
	Off string
	// Fault is set for a VM that exists but does not work. Detail describes it.
	Fault Fault
	// Discrepancy is set if libvirt or a path is wrong about a running VM.
	Discrepancy Discrepancy
	// Active is set if a probe of the VM's storage fails, but the guest has recently completed disk requests.
	Active bool
	// ProgramFailed is set if the VM is running and OK is false only because its status_program failed.
	ProgramFailed bool
	// ByGuest is set if OK is false because the guest has powered itself off.
	ByGuest bool
	// ByUpdate is set if OK is false because a new cluster.conf could not be applied to a <service>.
	ByUpdate bool
	// Failure identifies the failed resource if OK is false or the service has just become Partial. If it
	// is nil, Detail describes the failure.
	Failure *ResourceFailure
	// Partial is set if non-critical resources of the service have failed and remain stopped.
	Partial bool
	// FailedResources names the failed non-critical resources, separated by commas.
	FailedResources string
}

// Undefined is the Health.Off of a VM that libvirt does not know, as after the end of a transient one.
const Undefined = "undefined"

// Suspended reports whether an administrator has paused the guest, which then stays paused.
func (m VM) Suspended() bool {
	return m.State == "paused" && (m.Reason == "user" || m.Reason == "from snapshot" || m.Forgotten())
}

// InTransition reports whether libvirt is starting the domain or has paused it for a migration. Either may still
// fail, and the state does not tell a start from an incoming migration.
func (m VM) InTransition() bool {
	return m.State == "paused" && (m.Reason == "migrating" || m.Reason == "starting up")
}

const forgottenReason = "forgotten by libvirtd"

// AsForgotten returns the state of a VM whose QEMU runs although libvirt calls it off.
func (m VM) AsForgotten() VM {
	m.Running, m.State, m.Reason = true, "no state", forgottenReason
	return m
}

// Forgotten reports whether the state is a result of AsForgotten.
func (m VM) Forgotten() bool { return m.Reason == forgottenReason }
