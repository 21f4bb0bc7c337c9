package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"fangnetz/internal/mounts"
)

// disks checks whether the VMs' writable disks are the same on all nodes. A disk that is
// missing is a finding of the readiness check.
func disks(_ context.Context, h *host, say *notes) error {
	for _, m := range h.vms() {
		for _, d := range m.domain.Disks {
			if d.Path() == "" || !d.Writable() {
				continue
			}
			switch id, local, err := h.identify(d.Path()); {
			case err != nil:
			case local != "" && !m.alone:
				say.warn("findmnt -T "+d.Path(), "disk %s of %s is on a local file system (%s); after a failover the VM would find a different disk or none", d.Path(), m.FullName(), local)
			case id != "":
				say.fact("disk", d.Path(), id)
			}
		}
	}
	return nil
}

// shared are file systems that several hosts may have at a time.
var shared = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "gfs2", "ocfs2", "lustre", "gpfs", "beegfs", "9p", "virtiofs", "afs", "fuse.glusterfs", "fuse.ceph", "fuse.sshfs", "fuse"}

// identify tells what is at a path so that nodes can compare it; own is the file
// system of a file that no other host can have.
func (h *host) identify(path string) (id, own string, err error) {
	real, err := filepath.EvalSymlinks(h.path(path))
	if err != nil {
		return "", "", err
	}
	info, err := os.Stat(real)
	if err != nil {
		return "", "", err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && info.Mode().Type()&fs.ModeDevice != 0 {
		return h.blockID(unix.Major(uint64(st.Rdev)), unix.Minor(uint64(st.Rdev))), "", nil
	}
	table, _ := mounts.Active(h.Root)
	kind := table.Of(strings.TrimPrefix(real, strings.TrimSuffix(filepath.Clean(h.Root), "/"))).Type
	if slices.Contains(shared, kind) {
		kind = ""
	}
	return "", kind, nil
}

// blockID is the identifier that its maker gave a block device, the same on all
// hosts; empty: it has no such name.
func (h *host) blockID(major, minor uint32) string {
	dir, err := filepath.EvalSymlinks(h.path(fmt.Sprintf("/sys/dev/block/%d:%d", major, minor)))
	if err != nil {
		return ""
	}
	read := func(file string) string {
		text, _ := os.ReadFile(filepath.Join(dir, file))
		return strings.TrimSpace(string(text))
	}
	part := ""
	if number := read("partition"); number != "" {
		dir, part = filepath.Dir(dir), " partition "+number
	}
	for _, file := range []string{"dm/uuid", "wwid", "device/wwid"} {
		if id := read(file); id != "" {
			return wwid(id) + part
		}
	}
	return ""
}

// wwid writes the name of a disk as multipath does, whatever its source.
func wwid(id string) string {
	if own, ok := strings.CutPrefix(id, "naa."); ok {
		return "3" + own
	}
	if own, ok := strings.CutPrefix(id, "eui."); ok {
		return "2" + own
	}
	return strings.TrimPrefix(id, "mpath-")
}
