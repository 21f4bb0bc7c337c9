// Package overwrite decides whether Fangnetz may write to a device or a new file, for the witness and for disk moves.
// Its functions block while the storage hangs.
package overwrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
)

// Users is what one host knows to need storage, besides the domains in its libvirt.
type Users struct {
	Root       string // prefix of /sys, /etc and /run; empty except in tests
	VMs        []diskuse.VM
	Services   conf.StorageUses
	QuorumDisk string // its path, if cluster.conf has one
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
	if err := u.CheckUnclaimed(path, ""); err != nil || blockdev.Number(path) == "" {
		return err
	}
	return checkClosed(path)
}

// CheckUnclaimed returns an error if a definition or cluster.conf names the path, or a device that overlaps it. `id` is
// the identity that another host has found there, or "".
func (u Users) CheckUnclaimed(path string, id blockdev.ID) error {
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
	number := blockdev.Number(path)
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range descriptors {
		// Check the name first, because stat could hang on another file.
		if target, _ := os.Readlink(link); !strings.HasPrefix(target, "/dev/") || blockdev.Number(link) != number {
			continue
		}
		pid := strings.Split(link, "/")[2]
		if info, err := os.Lstat(link); err == nil && info.Mode()&0o200 != 0 && pid != strconv.Itoa(os.Getpid()) {
			return fmt.Errorf("%s is in use: process %s has it open for writing", path, pid)
		}
	}
	return nil
}
