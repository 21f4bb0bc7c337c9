package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/blockdev"
)

// driver handles one kind of VM storage. It makes no cluster decisions.
type driver interface {
	name() string
	// locate returns what a disk depends on, and reports whether the disk is of the driver's kind. It
	// accesses storage only through the Survey s.
	locate(ctx context.Context, s *Survey, d domxml.Disk) (Location, bool)
	// probe implements Probe for the targets whose Driver field is this driver's name.
	probe(ctx context.Context, root string, t Target) error
}

// drivers are tried in this order. The first one that recognizes a disk handles it.
var drivers = []driver{cephDriver{}, networkDriver{}, lvmDriver{}, blockDriver{}, fileDriver{}, drbdDriver{}}

// Target is an object whose health can be probed, such as a mount, a device or a server. Targets with the
// same Need are interchangeable.
type Target struct {
	Need   cluster.Need
	Driver string `json:",omitempty"` // empty if the target is not storage
	Path   string `json:",omitempty"` // the path or address that the probe accesses
	// Locked is set if the disk is a shared logical volume on the target. LVM must read the target to release its lock.
	Locked bool `json:",omitempty"`
	// Abandoned lists the CD images on a broken target that the VM does without. It is empty if the VM needs the target.
	Abandoned []string `json:",omitempty"`
}

func (t Target) same(o Target) bool { return t.Need == o.Need && t.Path == o.Path }

// String names the target in a message.
func (t Target) String() string {
	switch name := t.Need.Name; t.Need.Kind {
	case cluster.NeedMount:
		return "file system " + name
	case cluster.NeedServer:
		return "storage server " + name
	case cluster.NeedLibvirt:
		return "libvirtd"
	case cluster.NeedSystemDisk:
		return "the system disk"
	}
	return string(t.Need.Kind) + " " + t.Need.Name
}

// Location describes the storage that a disk depends on.
type Location struct {
	// Unmounted is the mount point in fstab whose absence explains Err, or "".
	Unmounted string
	Targets   []Target
	// Err is an *Outage, or the error from looking up the disk's path.
	Err error
	// Readable is set if the disk's path exists and may be opened. For a volume that cmand activates only
	// when the VM starts, Readable is false and Err is nil.
	Readable bool
	// Local describes the storage if it is known to be inaccessible to other nodes. Otherwise it is
	// empty.
	Local string
	// Origin identifies the image if Local is set.
	Origin vmrecord.Origin
	// Unshareable is the reason why two nodes cannot have the disk open during a live migration, or nil.
	Unshareable error
	// Device is the identity of a block device, also of a logical volume that is not active.
	Device blockdev.ID
	// Size is that of an active block device, in bytes.
	Size int64
	// Share identifies a writable image on a network file system.
	Share vmrecord.Share
	// Multipath is the map that the disk bypasses, because it names one of its paths.
	Multipath string
}

// Outage is the error for a target that is known not to work.
type Outage struct {
	Target   Target
	Severity cluster.Severity // Hung, Failing or Blocker
	Reason   string           // text that follows the target's name in a message, such as "is read-only"
}

func (o *Outage) Error() string { return o.Target.String() + " " + o.Reason }

// Hang returns the outage of a target whose probe does not return.
func Hang(t Target) *Outage { return &Outage{t, cluster.Hung, "does not respond"} }

// Probe accesses a target once, cheaply and without a cache. It can hang. An error that is
// not an *Outage means that the state is unknown. root is empty except in tests.
func Probe(ctx context.Context, root string, t Target) error {
	for _, d := range drivers {
		if d.name() == t.Driver {
			return d.probe(ctx, root, t)
		}
	}
	return fmt.Errorf("there is no storage driver %q", t.Driver)
}

// ioErrors are the errors that indicate failed storage. Other errors, such as a denied access or a SCSI
// reservation conflict, come from storage that responds.
var ioErrors = []unix.Errno{unix.EIO, unix.ENXIO, unix.ENODEV, unix.ENODATA, unix.ENOLINK, unix.EREMOTEIO, unix.EUCLEAN, unix.ESTALE,
	unix.ENOTCONN, unix.ECONNABORTED, unix.ECONNREFUSED, unix.ESHUTDOWN, unix.ETIMEDOUT, unix.EHOSTDOWN, unix.EHOSTUNREACH}

// classify converts one of the ioErrors into an *Outage whose message omits the file path. It returns other errors
// unchanged.
func classify(t Target, err error) error {
	if errno, ok := errors.AsType[unix.Errno](err); ok && slices.Contains(ioErrors, errno) {
		return &Outage{t, cluster.Failing, "fails: " + errno.Error()}
	}
	return err
}

// open opens a file for reading. It refuses symbolic links, because they could lead to other
// storage. Without openat2, it detects a link only in the last element of the path.
func open(path string, flags int) (int, error) {
	flags |= unix.O_RDONLY | unix.O_CLOEXEC | unix.O_NOFOLLOW
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: uint64(flags), Resolve: unix.RESOLVE_NO_SYMLINKS})
	// openat2 is unavailable on old kernels, and a seccomp filter may block it.
	if err == unix.ENOSYS || err == unix.EPERM {
		return unix.Open(path, flags, 0)
	}
	return fd, err
}

// readUncached reads the first block of a file or device.
func readUncached(path string) (int, error) {
	const block = 4096
	fd, err := open(path, unix.O_DIRECT)
	if err == unix.EINVAL {
		if fd, err = open(path, 0); err == nil {
			_ = unix.Fadvise(fd, 0, block, unix.FADV_DONTNEED)
		}
	}
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	aligned, err := unix.Mmap(-1, 0, block, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return 0, err
	}
	defer unix.Munmap(aligned)
	return unix.Pread(fd, aligned, 0)
}
