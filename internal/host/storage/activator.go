package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// Shell runs a script on this or another node. Only the local Shell has to return the script's output.
type Shell = lvm.Shell

// LocalShell is the Shell of this node.
var LocalShell = lvm.Local

// Mode selects whether other nodes may have a volume active at the same time.
type Mode = lvm.Mode

// The activation modes.
const (
	Exclusive = lvm.Exclusive
	Shared    = lvm.Shared
)

// Volume is storage that must be activated before a VM can use it. Volume values can be compared with ==.
type Volume = lvm.Volume

// HasVolumes reports whether this node can have storage that needs activation, which requires lvmlockd and a
// lock manager. It runs no program. root is a prefix for all paths, and is empty except in tests.
func HasVolumes(root string) bool { return lvm.Enabled(root) }

// Bypasses reports whether VMs on this node use the volumes of a storage pool by device path, without starting
// the pool. libvirt can start a logical pool only by activating its whole volume group, which would lock the
// volumes of other VMs.
func Bypasses(root string, p domxml.Pool) bool { return p.Type == "logical" && HasVolumes(root) }

// Volumes returns the logical volumes of all shared volume groups, which need activation. It returns nil
// without running LVM if none of the paths can name a volume.
func Volumes(ctx context.Context, root string, local Shell, paths []string) (lvm.Volumes, error) {
	if !slices.ContainsFunc(paths, cluster.InDev) || !HasVolumes(root) {
		return nil, nil
	}
	return local.List(ctx)
}

// CheckListed returns an error if a path names an active shared volume that is not among those that LVM has listed.
func CheckListed(root string, listed lvm.Volumes, path string) error {
	device := blockdev.Named(root, path)
	if lvm.Locked(root, device) && !slices.ContainsFunc(listed, func(v Volume) bool { return v.ID() == device.ID() }) {
		return fmt.Errorf("%s %w", path, ErrLockKept)
	}
	return nil
}

// ErrLockKept means that this node can neither use a volume nor release it for another node.
var ErrLockKept = errors.New("stays locked by this node, which cannot read its volume group; repair the storage, or reboot the node")

// CheckShareable lists the volumes again and returns an error if v must not be active on two nodes. The
// result stays valid while the volume is active in Shared mode.
func CheckShareable(ctx context.Context, local Shell, v Volume) error {
	all, err := local.List(ctx)
	if err != nil {
		return err
	}
	if now, ok := all.Find("/dev/" + v.String()); ok {
		return now.CheckShareable()
	}
	return fmt.Errorf("LVM no longer lists the logical volume %s", v)
}
