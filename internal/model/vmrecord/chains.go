package vmrecord

import (
	"errors"
	"fmt"
	"maps"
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
	// Foreign has, by path, the identity of each overlay that another program has written while the guest ran on its base.
	// Releases before 0.13 do not write it.
	Foreign map[string]string `json:",omitempty"`
	// Accepted is set from an administrator's Forget until the next run.
	Accepted bool `json:",omitempty"`
}

// IsZero makes empty maps encode like the missing ones of a decoded record, with which a new one is compared.
func (c Chains) IsZero() bool {
	return len(c.Backing) == 0 && len(c.Overlays) == 0 && len(c.Foreign) == 0 && c.QEMU == 0 && !c.Accepted
}

// KeepingNotes returns the chains with what earlier ones say about the overlays of drives that may return.
func (c Chains) KeepingNotes(earlier Chains, unplugged []Drive) Chains {
	for _, d := range unplugged {
		overlays, foreign := map[string]int64{d.Named: earlier.Overlays[d.Named]}, map[string]string{}
		maps.Copy(overlays, c.Overlays)
		maps.Copy(foreign, earlier.Foreign)
		maps.Copy(foreign, c.Foreign)
		c.Overlays, c.Foreign = overlays, foreign
	}
	return c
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

// Template is the error for a disk that is a backing file of another VM.
type Template struct{ Image, Clone string }

func (e Template) Error() string {
	return fmt.Sprintf("disk %s is a backing file of %s, which a write would ruin", e.Image, e.Clone)
}

// IsChainRefusal reports whether an error is a NewerOverlay, an OtherBacking or a Template.
func IsChainRefusal(err error) bool {
	return errors.As(err, new(NewerOverlay)) || errors.As(err, new(OtherBacking)) || errors.As(err, new(Template))
}

// Merged reports whether a backing file has other neighbours than in the disks `before`. A commit writes to the file below the
// merged ones, and to the header of the file above them.
func Merged(backing string, before, now []Disk) bool {
	return neighbours(backing, before) != neighbours(backing, now)
}

func neighbours(backing string, disks []Disk) (found [2]string) {
	for _, d := range disks {
		if i := slices.Index(d.Backing, backing); i >= 0 {
			chain := slices.Concat([]string{d.Source}, d.Backing, []string{""})
			return [2]string{chain[i], chain[i+2]}
		}
	}
	return found
}

// UsedImages returns the images that the VM has or has had as its disks.
func (r Record) UsedImages() []string {
	images := slices.Clone(r.File.Former)
	for _, d := range r.Disks {
		images = append(images, d.Source)
	}
	return images
}
