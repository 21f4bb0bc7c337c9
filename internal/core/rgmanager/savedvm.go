package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A VM can enter the cluster while libvirt has saved its memory on one node. Its first start resumes it there. If that
// is impossible or unsafe, the VM stays off, because a boot on any node would lose that memory. Once the VM has run in
// the cluster, a saved image never delays a start.

const savedRemedy = "to discard that memory, run 'virsh managedsave-remove {1}' there"

var (
	whyResumed       = reason.Define("saved-resumed", "resuming the memory that was saved on {0}")
	whySavedOutdated = reason.Define("saved-outdated", "ignoring the memory that was saved on {0}, because a disk has changed since")
	whySavedUnusable = reason.Define("saved-unusable", "its memory is saved on {0}, which cannot resume it now; "+savedRemedy)
	whySavedUnproven = reason.Define("saved-unproven", "its memory is saved on {0}; if nothing has written to its disks since the save, run 'virsh start {1}' there; "+savedRemedy)
)

// savedImage is what a search has found of a VM's saved memory.
type savedImage struct {
	On     cluster.NodeID
	Memory cluster.SavedMemory
}

func (i savedImage) worthKeeping() bool { return i.On != 0 && i.Memory != cluster.MemoryOutdated }

// seeksSaved reports whether a job may be the first start of a VM. Unless the VM was just added, each node decides that by
// its record.
func (m *Manager) seeksSaved(s *service) bool {
	starts := s.conf.VM != nil && s.Job.starts()
	return starts && (s.Added || m.VMRecords[s.name].Problem == "")
}

// noteSaved keeps a node's answer to a search.
func (m *Manager) noteSaved(s *service, found savedImage) {
	switch j := s.Job; {
	case found.Memory == "" || !m.seeksSaved(s):
	case !j.Saved.worthKeeping():
		j.Saved = found
	case found.worthKeeping(): // only one of two images can be the newest
		j.Saved.Memory = cluster.MemoryUnproven
	}
}

// startSaved continues a start whose search has found saved memory.
func (m *Manager) startSaved(s *service) {
	j, online := s.Job, m.eligible()
	id := j.Saved.On
	node, vm := m.nodeName(id), cluster.ShellWord(s.conf.Name)
	fits := online.Has(id) && m.fit(s, id, online).Allowed() && m.lacksCapacity(s, id) == ""
	switch {
	case j.Saved.Memory == cluster.MemoryOutdated:
		j.addReason(reason.New(whySavedOutdated, node))
		m.startInOrder(s)
	case j.Saved.Memory != cluster.MemoryCurrent:
		j.declined = true
		m.refuseStart(s, reason.New(whySavedUnproven, node, vm))
	case j.Node == id:
		j.addReason(reason.New(whyResumed, node))
		m.startInOrder(s)
	case fits && !j.Tried.Has(id):
		j.Phase = "" // release the slot
		m.freeSlot()
		m.startOn(s, id)
	default:
		j.declined = true
		m.refuseStart(s, reason.New(whySavedUnusable, node, vm))
	}
}
