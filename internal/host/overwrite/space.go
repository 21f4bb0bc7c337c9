package overwrite

import (
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A twentieth of a file system, or maxReserve bytes if that is less, stays free for the guests that are on it.
const (
	reserveShare = 20
	maxReserve   = 4 << 30
)

// CheckSpace returns an error if a file cannot grow to `size` allocated bytes without using up the reserve of its file
// system. The file need not exist. A file system that does not tell its size passes.
func CheckSpace(file string, size uint64) error {
	var fs unix.Statfs_t
	dir := filepath.Dir(file)
	if unix.Statfs(dir, &fs) != nil || fs.Blocks == 0 {
		return nil
	}
	unit := uint64(fs.Frsize)
	free, reserve := fs.Bavail*unit, min(fs.Blocks*unit/reserveShare, maxReserve)
	if free >= size+reserve {
		return nil // without stat, for which NFS would first write the file's dirty pages
	}
	if st := new(unix.Stat_t); unix.Stat(file, st) == nil {
		size -= min(size, uint64(st.Blocks)*512)
	}
	if free >= size+reserve {
		return nil
	}
	mib := func(bytes uint64) uint64 { return (bytes + 1<<20 - 1) >> 20 }
	return fmt.Errorf("%s has not enough free space: %d MiB are free, %d MiB are still needed, and %d MiB must stay free for other guests", dir, free>>20, mib(size), mib(reserve))
}
