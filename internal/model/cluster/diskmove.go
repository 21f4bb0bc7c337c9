package cluster

import (
	"errors"
	"fmt"
)

// DiskMovePhase is the progress of a DiskMove.
type DiskMovePhase string

// The phases of a disk move, in order. The guest is paused in DiskSwitching and DiskStoring.
const (
	DiskAnnounced DiskMovePhase = "announced" // the cluster has yet to confirm that no other move has the same target
	DiskCopying   DiskMovePhase = "copying"
	DiskCopied    DiskMovePhase = "copied" // waits until all members can store a new record
	DiskSwitching DiskMovePhase = "switching"
	DiskStoring   DiskMovePhase = "storing" // waits until all members have stored the new image's name
	DiskAborting  DiskMovePhase = "aborting"
	DiskEnded     DiskMovePhase = "ended"
)

// DiskMove moves one disk of a running VM to other storage.
type DiskMove struct {
	ID     string `json:"id"`
	Node   NodeID `json:"node"`
	By     string `json:"by"`
	Disk   string `json:"disk"` // the target in the guest, such as vda
	From   string `json:"from"`
	To     string `json:"to"`
	Format string `json:"format"` // of the new image
	Size   uint64 `json:"size"`   // the disk's capacity in bytes
	// Device identifies the target on all nodes, if it is a block device with such an ID.
	Device    string `json:"device,omitempty"`
	Bandwidth uint64 `json:"bandwidth,omitempty"` // MiB/s; 0 is unlimited

	Phase   DiskMovePhase `json:"phase"`
	Percent int           `json:"percent"`
	// Problem is why the move has failed. It is empty after a success.
	Problem string `json:"problem,omitempty"`
	// Warning is a side effect of a successful move.
	Warning string `json:"warning,omitempty"`
}

// Active reports whether the move has yet to end. mv may be nil.
func (mv *DiskMove) Active() bool { return mv != nil && mv.Phase != DiskEnded }

// Pauses reports whether the guest may be paused for the move, which can then no longer be aborted.
func (mv *DiskMove) Pauses() bool { return mv.Phase == DiskSwitching || mv.Phase == DiskStoring }

// Describe names the disk and its images.
func (mv *DiskMove) Describe() string {
	return fmt.Sprintf("disk %s from %s to %s", mv.Disk, mv.From, mv.To)
}

// DiskMoveEnd is the state in which a disk move has left its VM.
type DiskMoveEnd struct {
	Moved   bool // the VM runs on the new image
	Stopped bool // the VM does not run on this node
	Warning string
}

// ErrDiskUnrecorded means that a VM has switched to an image that its stored record does not name yet.
var ErrDiskUnrecorded = errors.New("the VM record does not name the new image yet")
