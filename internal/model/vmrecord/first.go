package vmrecord

import (
	"maps"

	"fangnetz/internal/model/domxml"
)

// Before its first run in the cluster, a VM is often defined on several nodes. The latest definition makes its record, but
// the UEFI variables and the TPM are on the node that has run it.

// needsFirmwareOf reports whether a record shows no run, while this node has UEFI variables or a TPM under the VM's name.
func (r Record) needsFirmwareOf(local Local) bool {
	return !r.HasRun() && r.Libvirt == 0 && (local.NVRAM.Exists() || local.TPM.Exists())
}

// withFirmwareOf returns the record of such a VM with this node's UEFI variables and TPM state, and reports whether one of
// them is newer than the recorded one. libvirt gives each node's copy of a definition another UUID unless it has one.
func (r Record) withFirmwareOf(local Local) (_ Record, changed bool) {
	if !r.needsFirmwareOf(local) {
		return r, false
	}
	if images := r.namedImages(); !domxml.SameUUID(r.UUID, local.UUID) && (len(images) == 0 || !maps.Equal(images, local.namedImages())) {
		return r, false
	}
	newer := func(recorded, own *State) *State {
		if recorded == nil || !own.Exists() || own.SameContent(recorded) || recorded.Exists() && own.Modified <= recorded.Modified {
			return recorded
		}
		taken := *own
		taken.Path, changed = recorded.Path, true
		return &taken
	}
	r.NVRAM, r.TPM = newer(r.NVRAM, local.variablesFor(r.Definition)), newer(r.TPM, local.TPM)
	return r, changed
}
