package cluster

// Handover is what the source of a live migration knows about the call that resumes the guest on the target. One rule
// follows from it (I33):
//
//	Once the target may have resumed the guest, the source never does.
//
// The source's copy would continue with memory that is older than the disk, even if the target's copy has ended since.
type Handover string

// The stages of a handover. The source stores them for its next cmand.
const (
	HandoverPending Handover = "pending" // the call has not left the source
	HandoverSent    Handover = "sent"    // the call has left, and no reply has arrived
	HandoverRefused Handover = "refused" // the target has replied that it has discarded its copy
	HandoverDone    Handover = "done"    // the target has replied that it has the guest
)

// SourceMayResume reports whether the target is known never to have run the guest.
func (h Handover) SourceMayResume() bool { return h == HandoverPending || h == HandoverRefused }

// Leftover is what the source does with its copy after a migration has ended or was interrupted.
type Leftover int

// The values of Leftover.
const (
	LeaveCopy Leftover = iota
	ResumeCopy
	PauseCopy
	EndCopy
)

// resumedByLibvirt is the reason of a guest whose migration a new libvirtd has found canceled.
const resumedByLibvirt = "migration canceled"

// RanAgain reports whether the source's copy runs although it was handed over. Any other reason belongs to a later run.
func (h Handover) RanAgain(source VM) bool {
	resumed := source.State == "running" && (source.Reason == resumedByLibvirt || source.Reason == "unpaused")
	return resumed && !h.SourceMayResume()
}

// Leftover returns what to do with the source's copy. A copy that an administrator has resumed is left alone.
func (h Handover) Leftover(source VM) Leftover {
	switch {
	case h.RanAgain(source) && source.Reason == resumedByLibvirt:
		return PauseCopy
	case !source.Running || source.State != "paused":
		return LeaveCopy
	case !h.SourceMayResume():
		return EndCopy
	case source.InTransition():
		return ResumeCopy
	}
	return LeaveCopy // it was paused before the migration
}
