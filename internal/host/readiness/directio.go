package readiness

import (
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/domxml"
)

// DirectIO reports whether QEMU can bypass the page cache for the files of a disk, and whether that is known. It blocks while the
// storage hangs.
func DirectIO(d domxml.Disk) (possible, known bool) {
	files, format := []string{diskuse.Resolve(d.Image())}, d.Driver.Type
	for format == "qcow2" && len(files) < maxChain {
		above := files[len(files)-1]
		header, _ := ReadQcow2(above) // root may be unable to read it
		format = header.BackingFormat
		if header.Backing != "" {
			files = append(files, backingPath(above, header.Backing))
		}
	}
	known = !slices.Contains(files, "")
	for i, path := range files {
		var fs unix.Statfs_t
		if unix.Statfs(path, &fs) == nil && fs.Type == unix.NFS_SUPER_MAGIC { // it needs no alignment, and root may have no access
			continue
		}
		f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT|unix.O_NONBLOCK, 0)
		if errors.Is(err, unix.EINVAL) {
			return false, true
		}
		info, statErr := f.Stat()
		f.Close()
		// QEMU refuses to write to a raw file that ends within a block, whose size it may only guess.
		known = known && err == nil && statErr == nil && (i > 0 || d.Driver.Type == "qcow2" || info.Size()%4096 == 0)
	}
	return known, known
}
