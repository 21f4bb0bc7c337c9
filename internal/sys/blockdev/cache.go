package blockdev

import (
	"os"

	"golang.org/x/sys/unix"
)

// FlushCache writes this host's modified pages of the block device at a path, and discards its cached ones. The kernel
// does both only at the last close, which a partition map or a guest's logical volume prevents. FlushCache does nothing
// for another file, or for a device that cannot be opened. It can block.
func FlushCache(path string) error {
	if Number(path) == "" {
		return nil
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil // as with a DRBD Secondary, which no process has open
	}
	defer unix.Close(fd)
	return os.NewSyscallError("cannot flush the cache of "+path, unix.IoctlSetInt(fd, unix.BLKFLSBUF, 0))
}
