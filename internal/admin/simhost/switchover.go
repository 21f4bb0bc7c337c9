package simhost

import (
	"errors"
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Like the real libvirt, the source resumes its copy when the call that resumes the target gets no reply. Only cmand's
// rule (cluster.Handover) prevents that. The copy then stays paused until a cmand settles it.

var errLeftover = errors.New("libvirt has not yet ended the previous migration")

// switchOver hands a running VM over to another host.
func (h *Host) switchOver(name string, to *Host, how Outcome) {
	r := *h.Runs[name]
	if how == Dropped {
		h.End(name, "migrated")
	} else {
		delete(h.Runs, name)
		to.TPM[name], to.Images[name] = h.TPM[name], h.Images[name]
		delete(to.Incoming, name) // that QEMU now runs the guest
		to.Begin(name, r)
		r.Outdated = true
	}
	switch replied := how == Works && h.w.Attended(h); {
	case replied:
		delete(h.Defined, name)
		delete(h.TPM, name)
	case cluster.HandoverSent.SourceMayResume():
		h.Begin(name, r)
	default:
		h.leftovers[name] = &r
		h.w.Settles(h, name)
	}
}

// Leftovers returns the VMs of which an interrupted migration has left a paused copy on this host.
func (h *Host) Leftovers() []string { return slices.Sorted(maps.Keys(h.leftovers)) }

// Settle does with such a copy what cmand does.
func (h *Host) Settle(name string) {
	r := h.leftovers[name]
	if r == nil {
		return
	}
	switch cluster.HandoverSent.Leftover(h.VMState(name)) {
	case cluster.EndCopy:
		delete(h.leftovers, name)
	case cluster.ResumeCopy:
		delete(h.leftovers, name)
		h.Begin(name, *r)
	}
}
