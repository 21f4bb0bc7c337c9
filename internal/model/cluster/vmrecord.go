package cluster

import "cmp"

// RecordVersion identifies one generation of a VM record, which holds the VM's definition, UEFI variables,
// TPM state and other metadata (package vmrecord). The zero value means that there is no record.
type RecordVersion struct {
	// Term orders the versions that different nodes or quorums produced. Term increases when the record gets
	// another Holder. Term also increases once under each new quorum, at the first change that shows the VM
	// to be in use. Term is 0 until the VM first runs or is edited. Term takes precedence over Generation,
	// because a node that is about to be fenced can still produce generations that the surviving nodes never
	// see.
	Term       uint64 `json:",omitempty"`
	Generation uint64
	Hash       string
	// Holder is the node whose libvirt has the recorded state; 0 if no node has the complete state.
	Holder NodeID `json:",omitempty"`
	// Modified is the time of the change, in Unix milliseconds.
	Modified int64 `json:",omitempty"`
}

// IsZero reports whether there is no record.
func (v RecordVersion) IsZero() bool { return v.Generation == 0 }

// Compare orders versions from oldest to newest.
func (v RecordVersion) Compare(w RecordVersion) int {
	return cmp.Or(cmp.Compare(v.Term, w.Term), cmp.Compare(v.Generation, w.Generation),
		cmp.Compare(v.Modified, w.Modified), cmp.Compare(v.Hash, w.Hash), cmp.Compare(v.Holder, w.Holder))
}

// RecordStatus is the replication status of a VM record.
type RecordStatus struct {
	Generation uint64 `json:"generation"`
	// Holder is the node on which the VM should be edited; 0 means any node.
	Holder NodeID `json:"holder,omitempty"`
	// Behind lists the members that have not stored this generation.
	Behind NodeIDs `json:"behind,omitempty"`
	// Problem explains why the record may lack the VM's current state.
	Problem string `json:"problem,omitempty"`
}

// Current reports whether every member has stored the current state of the VM.
func (s RecordStatus) Current() bool { return len(s.Behind) == 0 && s.Problem == "" }

// RecordRole describes what one node may do with the record of a VM.
type RecordRole struct {
	Version   RecordVersion // the newest version in the cluster
	Holder    bool          // the VM runs on the node, or was last run or edited there
	SoleOwner bool          // the VM may be running on the node and on no other
	Editable  bool          // the VM is not known to run, so an edit on any node takes effect
	Quiet     bool          // the VM has no operation in progress, is not frozen, and is not running on the node
	Disabled  bool          // the service is disabled
	Unwatched bool          // the VM has been outside cluster.conf, and the holder has not looked at it since
	// Offered is set if the VM is down and its holder is off. The node then keeps a definition for virsh edit.
	Offered bool
	// OnlySource is set if no node has stored the newest generation, and this node has not rebooted since it created it.
	OnlySource bool
	// HolderAbsent is set for a disabled VM if the holder of its newest generation is not a member.
	HolderAbsent bool
}
