package qemuproc

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/mounts"
)

// Verdict says how the file at a path relates to the files that a QEMU has open (I36).
type Verdict int

// The verdicts. Only Other and Stale are proven differences.
const (
	Unknown Verdict = iota // nothing can be proven
	NoPath                 // the path does not work
	Open                   // QEMU has that file open
	Other                  // QEMU does not have that file open
	Stale                  // the path works, but QEMU's handle of that file does not
)

// openFile is a file or device that a process has open.
type openFile struct {
	descriptor
	inode uint64
}

// Files are the open files of one process.
type Files []openFile

// OpenFiles reads only /proc, so it cannot hang on storage. The result is empty before Linux 5.14.
func OpenFiles(pid int) (files Files) {
	for _, d := range descriptors(pid) {
		if !filepath.IsAbs(d.target) {
			continue
		}
		info, _ := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%d", pid, d.number))
		_, rest, _ := strings.Cut(string(info), "\nino:")
		f := openFile{descriptor: d}
		if _, err := fmt.Sscan(rest, &f.inode); err == nil {
			files = append(files, f)
		}
	}
	return files
}

// Same reports whether two lists have the same files under the same descriptors. It ignores the names, because the
// kernel marks a name as deleted when Compare finds that the server has replaced the file.
func (files Files) Same(other Files) bool {
	return slices.EqualFunc(files, other, func(a, b openFile) bool { return a.number == b.number && a.inode == b.inode })
}

// Compare tells whether the process has the file or device at a path open. It blocks while that storage hangs.
//
// Names prove nothing, because a file can be renamed, and QEMU has its own mount namespace. Nor does another file
// system number, which each remount changes.
func (files Files) Compare(path string) Verdict {
	resolved, found, err := lookUp(path)
	switch {
	case len(files) == 0:
	case err != nil:
		return NoPath
	case found.Mode&unix.S_IFMT == unix.S_IFBLK:
		return files.compareDevice(found)
	case found.Mode&unix.S_IFMT == unix.S_IFREG:
		return files.compareFile(resolved, found)
	}
	return Unknown
}

// Names reports whether a file was opened under a path. It does not block.
func (files Files) Names(path string) bool {
	return slices.ContainsFunc(files, func(f openFile) bool { return f.names(path) })
}

// Paths returns the names under which the files were opened. It does not block.
func (files Files) Paths() (paths []string) {
	for _, f := range files {
		paths = append(paths, f.target)
	}
	return paths
}

// Writes reports whether a file was opened under a path for writing. It does not block.
func (files Files) Writes(path string) bool {
	return slices.ContainsFunc(files, func(f openFile) bool { return f.names(path) && f.writable() })
}

// stat asks for no times, because NFS would first write all dirty pages of the file.
func stat(path string, flags int) (st unix.Statx_t, err error) {
	err = unix.Statx(unix.AT_FDCWD, path, flags, unix.STATX_TYPE|unix.STATX_INO|unix.STATX_NLINK, &st)
	return st, err
}

// lookUp returns what the server has at a path. An NFS client trusts a cached name for up to a minute, unless it has
// seen its directory change.
func lookUp(path string) (resolved string, found unix.Statx_t, err error) {
	refreshDirectories(path)
	if resolved, err = filepath.EvalSymlinks(path); err != nil {
		return "", found, err
	}
	if resolved != path {
		refreshDirectories(resolved)
	}
	found, err = stat(resolved, unix.AT_STATX_FORCE_SYNC)
	return resolved, found, err
}

func refreshDirectories(path string) {
	if dir := filepath.Dir(path); dir != path {
		refreshDirectories(dir)
		_, _ = stat(dir, unix.AT_STATX_FORCE_SYNC) // the lookup of the file reports an error
	}
}

// compareDevice accepts another path to the same LUN.
func (files Files) compareDevice(found unix.Statx_t) Verdict {
	number := func(st unix.Statx_t) string { return fmt.Sprintf("%d:%d", st.Rdev_major, st.Rdev_minor) }
	var devices []string
	for _, f := range files {
		if st, err := stat(f.link(), unix.AT_STATX_DONT_SYNC); err == nil && st.Mode&unix.S_IFMT == unix.S_IFBLK {
			devices = append(devices, number(st))
		}
	}
	if slices.Contains(devices, number(found)) {
		return Open
	}
	id := blockdev.Numbered("", number(found)).ID()
	if slices.ContainsFunc(devices, func(open string) bool { return !id.Differs(blockdev.Numbered("", open).ID()) }) {
		return Unknown
	}
	return Other
}

func (files Files) compareFile(path string, found unix.Statx_t) Verdict {
	verdict := Other
	for _, f := range files {
		if f.inode != found.Ino {
			continue
		}
		switch v := f.compareTwin(path, found); {
		case v == Open:
			return Open
		case v == Stale, verdict == Other:
			verdict = v
		}
	}
	if verdict == Other && !files.canCompareInodes(path, found) {
		return Unknown
	}
	return verdict
}

// canCompareInodes reports whether the file at a path would have the same inode number in the process.
func (files Files) canCompareInodes(path string, found unix.Statx_t) bool {
	table, err := mounts.Active("")
	if m := table.Of(path); err == nil && (!m.Remote() || m.HasServerInodes()) {
		return true
	}
	return slices.ContainsFunc(files, func(f openFile) bool {
		st, err := stat(f.link(), unix.AT_STATX_DONT_SYNC)
		return f.names(path) && err == nil && sameFileSystem(st, found)
	})
}

func sameFileSystem(a, b unix.Statx_t) bool {
	return a.Dev_major == b.Dev_major && a.Dev_minor == b.Dev_minor
}

// compareTwin judges an open file that has the inode number of the one at a path.
func (f openFile) compareTwin(path string, found unix.Statx_t) Verdict {
	open, err := stat(f.link(), unix.AT_STATX_FORCE_SYNC)
	switch {
	case err == nil && sameFileSystem(open, found):
		return Open
	case err == unix.ESTALE, err == unix.ENOTCONN: // the latter is that of a FUSE client that has ended
		return f.compareStale(path, found)
	}
	return Unknown
}

// compareStale tests the process's own descriptor. NFS calls a file stale for good after one such answer, although
// direct I/O works again when the export returns.
func (f openFile) compareStale(path string, found unix.Statx_t) Verdict {
	process, err := unix.PidfdOpen(f.pid, 0)
	if err != nil {
		return Unknown
	}
	defer unix.Close(process)
	fd, err := unix.PidfdGetfd(process, f.number, 0)
	if err != nil {
		return Unknown
	}
	defer unix.Close(fd)
	page, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON) // aligned for O_DIRECT
	if err != nil {
		return Unknown
	}
	defer unix.Munmap(page)
	switch _, err := unix.Pread(fd, page, 0); {
	case hasReusedInode(fd, path, found):
		return Other
	case err == nil, err == unix.EINTR:
		return Unknown
	}
	return Stale
}

// hasReusedInode reports whether the server has deleted an open file, and given its number to the one at a path.
func hasReusedInode(fd int, path string, found unix.Statx_t) bool {
	var open unix.Statx_t
	statErr := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &open)
	before, _, beforeErr := unix.NameToHandleAt(fd, "", unix.AT_EMPTY_PATH)
	now, _, nowErr := unix.NameToHandleAt(unix.AT_FDCWD, path, 0)
	return errors.Join(statErr, beforeErr, nowErr) == nil && sameFileSystem(open, found) && !bytes.Equal(before.Bytes(), now.Bytes())
}
