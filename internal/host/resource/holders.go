package resource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/mounts"
	"fangnetz/internal/sys/wait"
)

// The kernel keeps a file system, with its cache and its journal, while any mount or open file refers to it. That can
// be a bind mount, a copy in another mount namespace, or a file that was open during a lazy unmount. No other node may
// mount the device until then.

// unreleased returns the device number of an unmounted <fs> that the kernel still has, or "". It judges only a file
// system that was on the resource's mount point, because the device's name can mean another disk on this node.
func (t *task) unreleased(v volume) string {
	number, sequence := t.notedDevice()
	if t.call.Type != "fs" || t.call.Others > 0 || number == "" {
		return ""
	}
	device := number
	if strings.HasPrefix(number, "0:") { // btrfs
		device, _ = t.numberOf(v.device)
	}
	if reused := sequence != "" && sequence != diskSequence(number); reused || !t.claimed(device, v.device) {
		return ""
	}
	return number
}

// diskSequence returns what tells a disk from a later one with its device number, or "".
func diskSequence(number string) string {
	whole, _ := os.ReadFile("/sys/dev/block/" + number + "/diskseq")
	ofPartition, _ := os.ReadFile("/sys/dev/block/" + number + "/../diskseq")
	return strings.TrimSpace(string(whole) + string(ofPartition))
}

// claimed reports whether the kernel uses a block device exclusively, or does not answer in time. `path` may name it.
func (t *task) claimed(number, path string) bool {
	dir, err := os.Readlink("/sys/dev/block/" + number)
	if err != nil {
		return false // the disk is gone, so nothing can write to it
	}
	name := filepath.Base(dir)
	busy, err := wait.Call(t.ctx, func(context.Context) (bool, error) {
		for _, node := range []string{"/dev/" + name, path} {
			var st unix.Stat_t
			if unix.Stat(node, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK || fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev)) != number {
				continue
			}
			if err := openExclusively(node); err == nil || errors.Is(err, unix.EBUSY) {
				return err != nil, nil
			}
		}
		return hasDriver(name), nil
	})
	return busy || err != nil
}

func openExclusively(device string) error {
	fd, err := unix.Open(device, unix.O_RDONLY|unix.O_EXCL|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

// strayMount is a mount of a device, with the processes of its mount namespace.
type strayMount struct {
	mounts.Mount
	pids []int
}

// onHost reports whether the mount is in the namespace of cmand or of process 1.
func (s strayMount) onHost() bool {
	return slices.Contains(s.pids, os.Getpid()) || slices.Contains(s.pids, 1)
}

func (s strayMount) describe() string {
	if s.onHost() {
		return s.Point
	}
	return s.Point + " in the mount namespace of " + describeProcess(s.pids[0])
}

// allMounts returns the mounts of all namespaces that have a process, the latest of each namespace first.
func allMounts() (found []strayMount) {
	for _, pids := range namespaces() {
		table, _ := mounts.Read(fmt.Sprintf("/proc/%d/mountinfo", pids[0])) // the process may have exited
		for _, m := range slices.Backward(table) {
			found = append(found, strayMount{m, pids})
		}
	}
	return found
}

func strayMounts(number string) []strayMount {
	return slices.DeleteFunc(allMounts(), func(m strayMount) bool { return m.Number != number })
}

func usersOfDevice(number string) []int {
	return usersOf(func(file unix.Statx_t) bool { return fmt.Sprintf("%d:%d", file.Dev_major, file.Dev_minor) == number })
}

// holdersOf describes what keeps the file system on a device.
func holdersOf(number string) string {
	var by []string
	for _, s := range strayMounts(number) {
		by = append(by, "the mount on "+s.describe())
	}
	for _, pid := range usersOfDevice(number) {
		by = append(by, describeProcess(pid))
	}
	return cmp.Or(cluster.Abbreviate(by), "the kernel, as for an overlay, a loop device, the NFS server or a mount namespace without processes; see findmnt -t overlay,nsfs and losetup")
}

// dislodge takes one step towards the release of a device, and returns the processes that must end.
//
// An unmount on the host also removes the copies that other namespaces have inherited, so those namespaces are left
// alone until the host has no mount. A namespace that keeps such a copy loses only the mount. One that has mounted the
// file system for itself, such as a container, ends, because it would write below the mount point. So does one in
// which the unmount still fails when `last` is set. A guest never needs a mount on which it has no open file.
func (u *unmounting) dislodge(number string, last bool) []int {
	stray := strayMounts(number)
	if slices.ContainsFunc(stray, func(s strayMount) bool { return s.Point == "/" && s.onHost() }) {
		return nil // the resource has mounted the system disk
	}
	pids := usersOfDevice(number)
	if slices.ContainsFunc(stray, strayMount.onHost) {
		for _, s := range stray {
			if s.onHost() {
				u.hostPoints = append(u.hostPoints, s.Point)
				u.unmountStray(s)
			}
		}
		return pids
	}
	for _, s := range stray {
		switch inherited := s.Point == u.point || slices.Contains(u.hostPoints, s.Point); {
		case slices.ContainsFunc(s.pids, isGuest):
			u.unmountStray(s)
		case !inherited, !u.unmountStray(s) && last:
			pids = append(pids, s.pids...)
		}
	}
	return pids
}

// unmountStray unmounts a mount in its namespace, unless another mount covers it, and reports whether that has worked.
func (u *unmounting) unmountStray(s strayMount) bool {
	root := fmt.Sprintf("/proc/%d/root", s.pids[0])
	top, err := mountOf(root + s.Point)
	chroot, _ := os.Readlink(root)
	if reachable := err == nil && top.Mnt_id == uint64(s.ID) && chroot == "/"; !reachable {
		return false
	}
	_, err = u.run("umount", "--namespace", fmt.Sprint(s.pids[0]), "--lazy", "--no-canonicalize", "--", s.Point)
	return err == nil
}
