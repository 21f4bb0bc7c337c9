// Package overwrite decides whether Fangnetz may write to a device or a new file, for the witness and for disk moves.
// Its functions block while the storage hangs.
package overwrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
)

// Users is what one host knows to need storage, besides the domains in its libvirt.
type Users struct {
	Root       string // prefix of /sys, /etc and /run; empty except in tests
	VMs        []diskuse.VM
	Services   conf.StorageUses
	QuorumDisk string // its path, if cluster.conf has one
	Except     string // a VM that does not count
}

// StoredUsers returns the users for a program that cannot ask cmand. The VMs are those that cmand has stored.
func StoredUsers(root string, services conf.StorageUses) Users {
	return Users{Root: root, VMs: startguard.Guard{StateDir: root + cluster.StateDir}.Managed(), Services: services}
}

// ErrUnreadable means that this host cannot open the device, as on a DRBD secondary.
var ErrUnreadable = errors.New("cannot open")

// Check returns an error unless nothing uses a path, and a device there holds no recognizable data.
func (u Users) Check(ctx context.Context, path string) error {
	if err := u.CheckUnused(path); err != nil || blockdev.Number(path) == "" {
		return err
	}
	return checkContent(ctx, path)
}

// CheckUnused is Check for a path whose content the caller knows to be its own.
func (u Users) CheckUnused(path string) error {
	if err := u.checkUnclaimed(path, ""); err != nil || blockdev.Number(path) == "" {
		return err
	}
	return checkClosed(path)
}

// CheckUnusedAs is CheckUnused for the device with the identity that another host has found at the path. This host
// may have that device under another name, or be unable to open it.
func (u Users) CheckUnusedAs(path string, id blockdev.ID) error {
	if err := u.checkUnclaimed(path, id); err != nil {
		return err
	}
	if here := blockdev.Named(u.Root, path); here == "" || id.Differs(here.ID()) {
		return nil
	}
	if err := checkClosed(path); !errors.Is(err, ErrUnreadable) {
		return err
	}
	return nil
}

// checkUnclaimed returns an error if a definition or cluster.conf names the path, or a device that overlaps it. `id` is
// the identity that another host has found there, or "".
func (u Users) checkUnclaimed(path string, id blockdev.ID) error {
	device := blockdev.Numbered(u.Root, blockdev.Number(path))
	if id.Differs(device.ID()) {
		device = ""
	}
	overlaps := func(name string) bool {
		other := blockdev.Named(u.Root, name)
		return name == path && !id.Differs(other.ID()) || device.Overlaps(other) || id.Overlaps(other.ID())
	}
	if overlaps(u.QuorumDisk) {
		return fmt.Errorf("%s is the cluster's witness or quorum disk", path)
	}
	if i := slices.IndexFunc(u.Services.Devices, overlaps); i >= 0 {
		return fmt.Errorf("%s is on %s, which a service of the cluster uses", path, u.Services.Devices[i])
	}
	target := diskuse.VM{Images: []diskuse.Image{{Names: []string{path, diskuse.Resolve(path)}, Device: cmp.Or(id, device.ID())}}}
	vms := slices.Concat(u.VMs, diskuse.Defined(u.Root, u.VMs))
	vms = slices.DeleteFunc(vms, func(vm diskuse.VM) bool { return u.Except != "" && vm.Name == u.Except })
	if i := slices.IndexFunc(vms, target.Conflicts()); i >= 0 {
		return fmt.Errorf("%s is a disk of the VM %s", path, vms[i].Name)
	}
	return nil
}

// checkClosed returns an error if the kernel or a process writes to a block device.
func checkClosed(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_EXCL|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == unix.EBUSY {
		return fmt.Errorf("%s is mounted, or in use by multipath, LVM, RAID or swap; see lsblk %[1]s", path)
	} else if err != nil {
		return fmt.Errorf("%w %s: %w", ErrUnreadable, path, err)
	}
	unix.Close(fd)
	return blockdev.CheckUnwritten(path)
}
