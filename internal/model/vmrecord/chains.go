package vmrecord

import "fmt"

// Chains holds what shows that the image files of a VM still fit together (I19). The holder notes it while the guest
// runs. A missing value proves nothing.
type Chains struct {
	// Backing has the fingerprint of each backing file.
	Backing map[string]string `json:",omitempty"`
	// Run identifies the QEMU, the chains and the checkpoints for which the fingerprints were taken.
	Run string `json:",omitempty"`
	// Overlays has, by image, the modification time of an overlay that the guest does not use, or 0. A merged
	// overlay is usually newer than its base.
	Overlays map[string]int64 `json:",omitempty"`
	// Accepted is set from an administrator's Forget until the next run.
	Accepted bool `json:",omitempty"`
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
