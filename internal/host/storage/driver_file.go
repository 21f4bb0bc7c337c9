package storage

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/mounts"
)

// fileDriver handles every path that no other driver recognizes. It probes the mount that holds the file.
type fileDriver struct{}

func (fileDriver) name() string { return "file" }

// mountTarget returns the target for a mount. sample is a file on the mount that the probe may read.
func mountTarget(m mounts.Mount, sample string, writable bool) Target {
	return Target{Need: cluster.Need{Kind: cluster.NeedMount, Name: m.Point, ReadOnly: !writable}, Driver: "file", Path: sample}
}

// localFileSystems are the file system types that only one host can mount at a time.
var localFileSystems = []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "bcachefs", "jfs", "reiserfs",
	"nilfs2", "vfat", "exfat", "ntfs3", "fuseblk", "tmpfs", "ramfs", "overlay"}

func (fileDriver) locate(ctx context.Context, s *Survey, d domxml.Disk) (Location, bool) {
	file := s.lookUp(ctx, d.Path())
	l := Location{Err: file.err, Readable: file.err == nil}
	missing := errors.Is(file.err, fs.ErrNotExist) || errors.Is(file.err, unix.ENOTDIR)
	special := l.Readable && file.mode != unix.S_IFREG && file.mode != unix.S_IFDIR
	if missing {
		l.Unmounted = mounts.Missing(s.Root, d.Path())
	}
	if missing && l.Unmounted == "" && file.path != d.Path() { // the path has a symbolic link
		l.Unmounted = mounts.Missing(s.Root, file.path)
	}
	if missing || special || file.mount.Point == "" {
		return l, true
	}
	l.Targets = append([]Target{mountTarget(file.mount, file.path, d.Writable())}, replicasOf(blockdev.Numbered(s.Root, file.mount.Number))...)
	if outage, ok := errors.AsType[*Outage](file.err); ok {
		l.Err = &Outage{l.Targets[0], outage.Severity, outage.Reason}
	}
	if l.Readable && slices.Contains(localFileSystems, file.mount.Type) {
		l.Local = "the local file system " + file.mount.Point + " (" + file.mount.Type + ")"
		l.Origin = s.originOf(ctx, file)
	}
	if l.Readable && d.Writable() {
		l.Share = s.shareOf(ctx, file)
	}
	return l, true
}

func (fileDriver) probe(ctx context.Context, root string, t Target) error {
	table, err := mounts.Active(root)
	if err != nil {
		return err
	}
	point := t.Need.Name
	m := table.Of(point)
	switch {
	case m.Point != point:
		return &Outage{t, cluster.Blocker, "is not mounted"}
	case !t.Need.ReadOnly && IsReadOnly(m):
		return &Outage{t, cluster.Failing, "is read-only"}
	case m.Type == "gfs2" || m.Type == "ocfs2":
		return probeClustered(ctx, root, t, m)
	}
	err = readSample(root + t.Path)
	if err == errCached {
		if outage := probeDevices(ctx, root, t, m); outage != nil {
			return outage
		}
	}
	if outage, failed := classify(t, err).(*Outage); failed && err != unix.ESTALE {
		return outage
	}
	// If no file could be read, for example because the root user has no access, query the file system
	// itself.
	if err != nil {
		err = unix.Statfs(root+point, &unix.Statfs_t{})
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return classify(t, err)
}

// errCached means that a file was not read, because that would disturb a guest.
var errCached = errors.New("a guest writes to the file through the page cache")

func readUnlessCached(path string) (int, error) {
	if CachedByGuest(path) {
		return 0, errCached
	}
	return readUncached(path)
}

// readSample reads the first block of a file. A damaged, empty, deleted or cached file does not show whether its
// file system works, so other files in the same directory are then tried.
func readSample(path string) error {
	n, err := readUnlessCached(path)
	if err == nil && n > 0 {
		return nil
	}
	if fd, failure := open(filepath.Dir(path), unix.O_DIRECTORY); failure == nil {
		dir := os.NewFile(uintptr(fd), filepath.Dir(path))
		defer dir.Close()
		entries, _ := dir.ReadDir(4)
		for _, e := range entries {
			if !e.Type().IsRegular() || e.Name() == filepath.Base(path) {
				continue
			}
			n, failure := readUnlessCached(filepath.Join(dir.Name(), e.Name()))
			if failure == nil && n > 0 {
				return nil
			}
			if failure == unix.EIO {
				err = failure
			}
		}
	}
	return cmp.Or(err, io.EOF)
}

// IsReadOnly reports whether a mount refuses writes. After an error, ext4 shows that state with the
// option emergency_ro or shutdown instead of ro.
func IsReadOnly(m mounts.Mount) bool {
	return m.Has("ro") || m.Has("emergency_ro") || m.Has("shutdown")
}

// probeClustered probes a cluster file system by reading its block devices. Reading a disk image would
// take the image's lock from the node that runs the VM.
func probeClustered(ctx context.Context, root string, t Target, m mounts.Mount) error {
	dirs, _ := filepath.Glob(root + "/sys/fs/gfs2/*")
	for _, dir := range dirs {
		if fs := blockdev.Device(dir); fs.Attribute("id") == m.Number && fs.Attribute("withdraw") == "1" {
			return &Outage{t, cluster.Failing, "has withdrawn after an error"}
		}
	}
	return probeDevices(ctx, root, t, m)
}

// probeDevices probes the block devices below a file system, if it has any.
func probeDevices(ctx context.Context, root string, t Target, m mounts.Mount) error {
	for _, device := range targetsOf(blockdev.Numbered(root, m.Number), root) {
		if outage, failed := errors.AsType[*Outage](blockDriver{}.probe(ctx, root, device)); failed {
			return &Outage{t, outage.Severity, "is on " + device.String() + ", which " + outage.Reason}
		}
	}
	return nil
}
