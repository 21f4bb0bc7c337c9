package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// driver knows one kind of storage under VMs. It makes no cluster decisions.
type driver interface {
	name() string
	// locate reports whether a disk is of the driver's kind, and what it depends on.
	// It accesses storage only through the survey.
	locate(ctx context.Context, s *Survey, d domxml.Disk) (Location, bool)
	// probe is Probe for a target that has the driver's name.
	probe(ctx context.Context, root string, t Target) error
}

// drivers are asked in this order, and the first that recognizes a disk has it.
var drivers = []driver{cephDriver{}, networkDriver{}, lvmDriver{}, blockDriver{}, fileDriver{}, drbdDriver{}}

// Target is something to probe. Targets with the same Need are interchangeable.
type Target struct {
	Need   cluster.Need
	Driver string `json:",omitempty"` // empty if the target is not storage
	Path   string `json:",omitempty"` // what the probe accesses
}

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

// Location says what a disk depends on.
type Location struct {
	Targets []Target
	// Err is an *Outage, or the error with which the disk's path could not be looked up.
	Err error
	// Readable is set if the disk's path exists and may be opened. A volume that cmand
	// activates at the start is not readable, but it is not missing either.
	Readable bool
	// Local names the storage if other nodes are known not to see it.
	Local string
	// Unshareable says why two nodes cannot have the disk open for a live migration.
	Unshareable error
}

// Outage is the error for a target that is known not to work.
type Outage struct {
	Target   Target
	Severity cluster.Severity // Hung, Failing or Blocker
	Reason   string           // completes a sentence about the target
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

// ioErrors come from storage that has failed. Others, such as a denied access or a SCSI
// reservation conflict, come from storage that responds.
var ioErrors = []unix.Errno{unix.EIO, unix.ENXIO, unix.ENODEV, unix.ENODATA, unix.ENOLINK, unix.EREMOTEIO, unix.EUCLEAN, unix.ESTALE,
	unix.ENOTCONN, unix.ECONNABORTED, unix.ECONNREFUSED, unix.ESHUTDOWN, unix.ETIMEDOUT, unix.EHOSTDOWN, unix.EHOSTUNREACH}

// classify turns an I/O error into an outage whose text names no file, and returns others unchanged.
func classify(t Target, err error) error {
	if errno, ok := errors.AsType[unix.Errno](err); ok && slices.Contains(ioErrors, errno) {
		return &Outage{t, cluster.Failing, "fails: " + errno.Error()}
	}
	return err
}

// open opens a file for reading. It follows no symbolic link, which could lead to other storage.
func open(path string, flags int) (int, error) {
	flags |= unix.O_RDONLY | unix.O_CLOEXEC | unix.O_NOFOLLOW
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: uint64(flags), Resolve: unix.RESOLVE_NO_SYMLINKS})
	if err == unix.ENOSYS || err == unix.EPERM { // an old kernel, or a seccomp filter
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
