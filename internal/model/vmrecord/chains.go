package vmrecord

import (
	"fmt"
	"slices"
)

// Chains holds what shows that the image files of a VM still fit together (I19). The holder notes it while the guest
// runs. A missing value proves nothing.
type Chains struct {
	// Backing has the fingerprint of each backing file.
	Backing map[string]string `json:",omitempty"`
	// QEMU is the ID of the process whose files they describe.
	QEMU int `json:",omitempty"`
	// Overlays has, by image, the time up to which no overlay continues it, on the storage's clock. A merged overlay is
	// usually newer than its base.
	Overlays map[string]int64 `json:",omitempty"`
	// Accepted is set from an administrator's Forget until the next run.
	Accepted bool `json:",omitempty"`
}

// IsZero makes empty maps encode like the missing ones of a decoded record, with which a new one is compared.
func (c Chains) IsZero() bool {
	return len(c.Backing) == 0 && len(c.Overlays) == 0 && c.QEMU == 0 && !c.Accepted
}

// NewerOverlay is the error for an image that a snapshot has continued without the cluster's knowledge.
type NewerOverlay struct{ Image, Overlay string }

func (e NewerOverlay) Error() string {
	return fmt.Sprintf("disk %s lacks the later writes in its snapshot %s", e.Image, e.Overlay)
}

// OtherBacking is the error for a backing file whose content has changed.
type OtherBacking struct{ Image, Backing string }

func (e OtherBacking) Error() string {
	return fmt.Sprintf("the backing file %s of disk %s is not the one that the VM last ran on", e.Backing, e.Image)
}

// MayHaveWritten reports whether a guest can have changed one of its backing files since the record `before`, and without
// being seen. A commit changes the overlay of that file, and the deletion of a checkpoint changes a former image.
func (r Record) MayHaveWritten(backing string, before Record) bool {
	ownImage := slices.Contains(before.File.Former, backing)
	return r.overlayOf(backing) != before.overlayOf(backing) || ownImage && !slices.Equal(r.Checkpoints, before.Checkpoints)
}

func (r Record) overlayOf(backing string) string {
	for _, d := range r.Disks {
		if i := slices.Index(d.Backing, backing); i >= 0 {
			return append([]string{d.Source}, d.Backing...)[i]
		}
	}
	return ""
}
