package cluster

import (
	"slices"
	"strings"
)

// Move describes how a running VM would get to another node.
type Move struct {
	// Live is set for a live migration. Otherwise the VM is stopped, and then started on the target.
	Live bool
	// FromLocal is set if the VM has a disk on its owner's local storage, so a local disk is nothing new.
	FromLocal bool
	// Hooks is set if the target has libvirt hooks, which may supply a missing object.
	Hooks bool
	// WithoutUplink is that field of Orders.
	WithoutUplink bool
}

// Forbids reports whether a problem of the target rules the move out. It is the one test for every move of a
// running VM, whoever has asked for the move and however the target was chosen.
func (mv Move) Forbids(p *Problem) bool {
	lacking := p.Need.Kind.MayBeOld() || !mv.Hooks
	switch p.Severity {
	case Hung, Failing:
		return !mv.WithoutUplink || p.Need.Kind != NeedUplink
	case Blocker:
		return lacking && !(mv.Live && p.LeftToLibvirt())
	case StartBlocker:
		return lacking && !mv.Live
	case Unshared:
		return !mv.FromLocal
	}
	return false
}

// The kinds of needs that stand for a VM's disks and boot images. The check of the disks has not run if the VM's
// configuration or definition is unusable.
var diskKinds = []NeedKind{"disk", NeedCD, "backing file", "backing chain", "data file", "image", "file", "volume",
	"storage pool", "shared directory", "UEFI variable store", "kernel", "initrd", "configuration", "definition"}

// LeftToLibvirt reports whether a problem only predicts that libvirt will refuse the VM, for example because of
// its CPU, a device or a network. Such a prediction can be wrong, and libvirt's refusal of a live migration
// leaves the guest running. The problem therefore ranks the node, but does not rule out a live migration.
func (p *Problem) LeftToLibvirt() bool {
	k := p.Need.Kind
	holdsData := k.IsStorage() || k.MayBeOld() || slices.Contains(diskKinds, k)
	return p.Severity == Blocker && !holdsData && k != NeedLibvirt
}

// MoveObstacles describes the problems in a target's report that rule out the move of a VM. It returns "" if
// there are none.
func (h NodeHealth) MoveObstacles(service string, mv Move) string {
	mv.Hooks = h.Hooks
	var texts []string
	for _, p := range h.Problems {
		if p.Affects(service) && mv.Forbids(&p) {
			texts = append(texts, p.Text)
		}
	}
	return strings.Join(texts, "; ")
}
