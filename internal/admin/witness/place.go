package witness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"fangnetz/internal/host/overwrite"
	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/mounts"
)

// Place is a path that may hold the witness, as one host sees it.
type Place struct {
	Path   string // of the witness; a directory has been completed with the file's name
	Device bool   // a block device, and not a file
	Exists bool   // it already is the cluster's witness

	Type     string // of the file system
	Remote   bool   // the file system is mounted from a server
	Serves   bool   // that server is this host
	Untested bool   // see qdisk.Untested

	Warnings []string
}

// unstableName matches the device names that depend on the order of detection.
var unstableName = regexp.MustCompile(`^/dev/(sd[a-z]|vd[a-z]|xvd[a-z]|nvme\d|dm-\d|rbd\d|loop\d)`)

// inspect checks that a witness can be created at r.Path without harm, and would work there.
func (h Host) inspect(ctx context.Context, r Request) (p Place, err error) {
	p.Path = r.Path
	if info, err := os.Stat(p.Path); err == nil && info.IsDir() {
		p.Path = filepath.Join(p.Path, r.Owner.fileName())
	}
	if blockdev.Number(p.Path) != "" {
		p.Device = true
		return p, h.inspectDevice(ctx, r, &p)
	}
	return p, h.inspectFile(ctx, r, &p)
}

func (h Host) inspectDevice(ctx context.Context, r Request, p *Place) (err error) {
	if err := h.checkStack(ctx, p.Path, blockdev.Number(p.Path), r.Uses); err != nil {
		return err
	}
	if unstableName.MatchString(p.Path) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the name %s can change at a reboot; use its name in /dev/disk/by-id or /dev/mapper", p.Path))
	}
	if p.Exists, err = isIdleWitness(ctx, p.Path, r.Owner); err != nil {
		return err
	}
	if err := overwrite.StoredUsers(h.Root, r.Uses).CheckUnused(p.Path); err != nil || p.Exists {
		return err
	}
	return checkBlank(p.Path) // stricter than the test of the content in Users.Check, because the probe is not undone
}

func (h Host) inspectFile(ctx context.Context, r Request, p *Place) error {
	dir, err := filepath.EvalSymlinks(filepath.Dir(p.Path))
	if err != nil {
		return fmt.Errorf("cannot use the directory of %s: %w", p.Path, err)
	}
	table, err := mounts.Active(h.Root)
	if err != nil {
		return err
	}
	m := table.Of(dir)
	if m.Point == "/dev" {
		return fmt.Errorf("%s is not a block device", p.Path)
	}
	if err := h.checkMount(m, r.Uses, p); err != nil {
		return err
	}
	if err := h.checkStack(ctx, p.Path, m.Number, r.Uses); err != nil {
		return err
	}
	refresh(p.Path)
	info, err := os.Lstat(p.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return overwrite.StoredUsers(h.Root, r.Uses).Check(ctx, p.Path)
	case err != nil:
		return err
	case info.Mode().IsRegular():
		if p.Exists, err = isIdleWitness(ctx, p.Path, r.Owner); err != nil || p.Exists {
			return err
		}
	}
	return fmt.Errorf("%s exists and is not a witness; name a new file or a directory", p.Path)
}

// isIdleWitness reports whether a path has a quorum disk. It returns an error if that belongs to another cluster or is
// in use.
func isIdleWitness(ctx context.Context, path string, owner Owner) (bool, error) {
	contents, err := read(path)
	switch label := contents.Header.Label; {
	case err != nil: // checkBlank or the caller refuses whatever cannot be read
		return false, nil
	case !owner.owns(label):
		return true, fmt.Errorf("%s is the quorum disk %q of another cluster; name another place, or erase it if that cluster no longer exists", path, strings.ToValidUTF8(label, "?"))
	}
	return true, checkIdle(ctx, path, contents)
}

func read(path string) (qdisk.Contents, error) {
	device, err := qdisk.Open(path, os.O_RDONLY)
	if err != nil {
		return qdisk.Contents{}, err
	}
	defer device.Close()
	return device.Read()
}

// refresh opens the directory of a file. An NFS client then forgets that it has found the file missing (nfs(5),
// "Directory entry caching").
func refresh(file string) {
	if dir, err := os.Open(filepath.Dir(file)); err == nil {
		_, _ = dir.Readdirnames(1)
		dir.Close()
	}
}
