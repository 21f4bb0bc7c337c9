package hypervisor

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
)

// The directories in which libvirt's system QEMU driver keeps the state of its domains.
const (
	definitionDir = "/etc/libvirt/qemu"
	statusDir     = "/run/libvirt/qemu" // holds status files, which libvirt rewrites whenever a running domain changes
	snapshotDir   = "/var/lib/libvirt/qemu/snapshot"
	checkpointDir = "/var/lib/libvirt/qemu/checkpoint"
	nvramDir      = "/var/lib/libvirt/qemu/nvram"
	swtpmDir      = "/var/lib/libvirt/swtpm"
)

// sharedFileSystems are the statfs(2) types whose files all nodes are assumed to see.
var sharedFileSystems = []uint32{unix.NFS_SUPER_MAGIC, unix.OCFS2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC,
	unix.SMB2_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC, 0x01161970 /* GFS2 */, 0x47504653 /* GPFS */, 0x0bd00bd0 /* Lustre */}

// nvramPath returns the path of a domain's UEFI variable store, or "" if there is none or it is not a file.
func nvramPath(domain domxml.Domain, name string) string {
	switch boot := domain.OS; {
	case boot.NVRAM.Image() != "":
		return boot.NVRAM.Source.File
	case strings.TrimSpace(boot.NVRAM.File) != "":
		return strings.TrimSpace(boot.NVRAM.File)
	case boot.Firmware == "efi" || boot.Loader.Type == "pflash":
		return filepath.Join(nvramDir, name+"_VARS.fd")
	}
	return ""
}

// tpmPath returns the path of a domain's swtpm state, or "" if there is none.
func tpmPath(domain domxml.Domain, uuid string) string {
	for _, tpm := range domain.TPMs {
		switch backend := tpm.Backend; {
		case backend.Type != "emulator" || uuid == "":
		case backend.Source != nil:
			return backend.Source.Path
		case backend.Version == "1.2":
			return filepath.Join(swtpmDir, uuid, "tpm1.2")
		default:
			return filepath.Join(swtpmDir, uuid, "tpm2")
		}
	}
	return ""
}

// onSharedStorage reports whether path is on a shared file system. If path does not exist yet, its nearest
// existing parent decides.
func onSharedStorage(path string) bool {
	var st unix.Statfs_t
	for errors.Is(unix.Statfs(path, &st), unix.ENOENT) && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	return slices.Contains(sharedFileSystems, uint32(st.Type))
}

// SharedStateFiles returns the paths of the UEFI variables and the TPM state that a record omits, because they are on a
// shared file system.
func SharedStateFiles(r vmrecord.Record) []string {
	domain, _ := domxml.Parse(r.Definition) // an unreadable definition names no file
	return slices.DeleteFunc([]string{nvramPath(domain, domain.Name), tpmPath(domain, r.UUID)}, func(path string) bool {
		return unix.Access(path, unix.F_OK) == unix.ENOENT || !onSharedStorage(path)
	})
}

// stateFileNames lists the files of a UEFI variable store or TPM state, relative to path, without swtpm's lock
// and temporary files.
func stateFileNames(path string) ([]string, error) {
	entries, err := os.ReadDir(path)
	if errors.Is(err, unix.ENOTDIR) {
		return []string{"."}, nil
	}
	var names []string
	for _, e := range entries {
		temporary := strings.HasPrefix(e.Name(), ".") || strings.HasPrefix(e.Name(), "TMP")
		if e.Type().IsRegular() && !temporary {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// readStateFiles reads a UEFI variable store or a TPM state. It returns nil if there is nothing to
// replicate. It returns a state without files if the files are missing, or are empty after a power
// failure.
func readStateFiles(path string) (*vmrecord.State, error) {
	if path == "" || onSharedStorage(path) {
		return nil, nil
	}
	missing := &vmrecord.State{Path: path}
	var st unix.Statx_t
	switch err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &st); {
	case errors.Is(err, fs.ErrNotExist):
		return missing, nil
	case err != nil:
		return nil, &fs.PathError{Op: "stat", Path: path, Err: err}
	case st.Mode&unix.S_IFMT == unix.S_IFBLK:
		return nil, nil
	}
	s := &vmrecord.State{Path: path, Identity: storage.FileIdentity(st), Files: map[string][]byte{}}
	s.User, s.Group = ownerNames(st.Uid, st.Gid)
	names, err := stateFileNames(path)
	for _, name := range names {
		data, modified, ferr := readAndSync(filepath.Join(path, name))
		if err = errors.Join(err, ferr); ferr == nil && len(data) == 0 {
			return missing, nil
		}
		s.Files[name], s.Modified = data, max(s.Modified, modified)
	}
	if errors.Is(err, fs.ErrNotExist) { // a file has disappeared, because libvirt is deleting the state
		return missing, nil
	}
	return s, err
}

// readAndSync reads a file and flushes it to disk. Neither QEMU nor swtpm flushes it, and after a power
// failure the file must not be older than the record that was made from it.
func readAndSync(path string) (data []byte, modified int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	if info.Size() > vmrecord.MaxFile {
		return nil, 0, fmt.Errorf("%w: %s has %d bytes and the limit is %d; move it to shared storage", vmrecord.ErrUnrecordable, path, info.Size(), vmrecord.MaxFile)
	}
	data, err = io.ReadAll(io.LimitReader(f, vmrecord.MaxFile))
	return data, info.ModTime().UnixMilli(), errors.Join(err, f.Sync())
}

// writeStateFiles writes a recorded UEFI variable store or TPM state to disk. It keeps the existing files if they
// are on shared storage, have the same content, or supersede the recorded ones (State.Supersedes).
func writeStateFiles(s *vmrecord.State) error {
	if !s.Exists() {
		return nil
	}
	local, err := readStateFiles(s.Path)
	if err != nil || local.Supersedes(s) || local.SameContent(s) {
		return err
	}
	obsolete, _ := stateFileNames(s.Path)
	if shared := local == nil; shared && len(obsolete) > 0 {
		return nil
	}
	uid, gid := ownerIDs(s.User, s.Group)
	if err := os.MkdirAll(filepath.Dir(s.Path), 0o711); err != nil {
		return err
	}
	if isDirectory := s.Files["."] == nil; isDirectory {
		if err := errors.Join(os.MkdirAll(s.Path, 0o700), os.Lchown(s.Path, uid, gid)); err != nil {
			return err
		}
	}
	for name, data := range s.Files {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("%s: invalid file name %q in the VM record", s.Path, name)
		}
		path := filepath.Join(atomicfile.Follow(s.Path), name)
		if err := atomicfile.Replace(path, data, 0o600); err != nil {
			return err
		}
		err = errors.Join(err, os.Lchown(path, uid, gid))
	}
	for _, name := range obsolete {
		if s.Files[name] == nil {
			err = errors.Join(err, os.Remove(filepath.Join(s.Path, name)))
		}
	}
	return err
}

// removeStateFiles deletes the files that were read into s, and swtpm's directories if that empties them.
func removeStateFiles(s *vmrecord.State) (err error) {
	for name := range s.Files {
		if rerr := os.Remove(filepath.Join(s.Path, name)); !errors.Is(rerr, fs.ErrNotExist) {
			err = errors.Join(err, rerr)
		}
	}
	if strings.HasPrefix(s.Path, swtpmDir+"/") {
		unfinished, _ := filepath.Glob(filepath.Join(s.Path, "TMP*")) // a power failure can leave swtpm's temporary files
		for _, path := range append(unfinished, filepath.Join(s.Path, ".lock"), s.Path, filepath.Dir(s.Path)) {
			os.Remove(path)
		}
	}
	return err
}

// ownerNames returns the user and group names for the IDs. Records store names, because the IDs of system
// accounts differ between nodes.
func ownerNames(uid, gid uint32) (owner, group string) {
	if u, err := user.LookupId(fmt.Sprint(uid)); err == nil {
		owner = u.Username
	}
	if g, err := user.LookupGroupId(fmt.Sprint(gid)); err == nil {
		group = g.Name
	}
	return owner, group
}

// ownerIDs returns -1, which chown(2) ignores, for an unknown name.
func ownerIDs(owner, group string) (uid, gid int) {
	uid, gid = -1, -1
	if u, err := user.Lookup(owner); err == nil {
		uid, _ = strconv.Atoi(u.Uid)
	}
	if g, err := user.LookupGroup(group); err == nil {
		gid, _ = strconv.Atoi(g.Gid)
	}
	return uid, gid
}
