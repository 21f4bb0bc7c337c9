// Package atomicfile writes small files atomically: a crash at any moment leaves either the complete old
// content or the complete new content. It also locks, stages and backs up cluster.conf for edits.
package atomicfile

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// newMode is the mode of a newly created cluster.conf (docs/dev/rhcs/cluster.conf.md, "File and general rules").
const newMode fs.FileMode = 0o640

// staged is the name suffix of a file that is not active yet (docs/dev/rhcs/ccs_tool.md, "RHEL 5: update").
const staged = "-update"

// Disk performs the file writes. The zero Disk uses the host's file system; tests set the fields to
// simulate slow and full disks.
type Disk struct {
	// Create creates a file with a unique name. If it is nil, os.CreateTemp is used.
	Create func(dir, pattern string) (*os.File, error)
	// Sync flushes a file or directory to stable storage. If it is nil, f.Sync is used.
	Sync func(f *os.File) error
}

func (d Disk) create(dir, pattern string) (*os.File, error) {
	if d.Create != nil {
		return d.Create(dir, pattern)
	}
	return os.CreateTemp(dir, pattern)
}

func (d Disk) sync(f *os.File) error {
	if d.Sync != nil {
		return d.Sync(f)
	}
	return f.Sync()
}

// Replace calls [Disk.Replace] on the zero Disk.
func Replace(path string, text []byte, mode fs.FileMode) error {
	return Disk{}.Replace(path, text, mode)
}

// WriteFile calls [Disk.WriteFile] on the zero Disk.
func WriteFile(path string, text []byte, mode fs.FileMode) error {
	return Disk{}.WriteFile(path, text, mode)
}

// Discard calls [Disk.Discard] on the zero Disk.
func Discard(path string) error { return Disk{}.Discard(path) }

// WriteFile atomically replaces the file at path with text. A new file gets `mode`. An existing one keeps its owner
// and mode, but other users get no more access than `mode` gives them. A symbolic link is followed.
//
// After an error the file has its old content, unless the error is from syncing the directory. In that
// case the file has the new content, which a crash may still undo.
func (d Disk) WriteFile(path string, text []byte, mode fs.FileMode) error {
	path = Follow(path)
	if err := d.replace(path, path, text, mode); err != nil {
		return err
	}
	return d.SyncDir(filepath.Dir(path))
}

// Replace is like WriteFile, for a file that the program itself maintains. The file always gets the given
// mode and is owned by the calling user, regardless of the old file.
func (d Disk) Replace(path string, text []byte, mode fs.FileMode) error {
	if err := d.replace(path, "", text, mode); err != nil {
		return err
	}
	return d.SyncDir(filepath.Dir(path))
}

// Overwrite writes text in place over the file at path, which must have the same length. Overwrite needs no
// free space, so it can succeed where WriteFile fails. text must fit in one sector, which makes the write
// atomic.
func (d Disk) Overwrite(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil {
		return err
	}
	if fi.Size() != int64(len(text)) || len(text) > sector {
		return fmt.Errorf("cannot overwrite %s in place: it has %d bytes and the new content has %d", path, fi.Size(), len(text))
	}
	if _, err := f.WriteAt(text, 0); err != nil {
		return err
	}
	return d.sync(f)
}

// sector is the number of bytes that a disk writes atomically.
const sector = 512

// Stage durably writes text to the file path+"-update" and returns that name. It replaces any earlier staged
// file. The file at path is unchanged until Activate is called.
func (d Disk) Stage(path string, text []byte) (string, error) {
	path = Follow(path)
	err := d.replace(path+staged, path, text, newMode)
	if err == nil {
		err = d.SyncDir(filepath.Dir(path))
	}
	return path + staged, err
}

// Activate replaces the file at path with text. It renames the staged file if that contains text, and
// otherwise writes text directly. After an error, the guarantees of WriteFile apply.
func (d Disk) Activate(path string, text []byte) error {
	path = Follow(path)
	if stored, err := os.ReadFile(path + staged); err != nil || !bytes.Equal(stored, text) {
		if err := d.WriteFile(path, text, newMode); err != nil {
			return err
		}
		return d.Discard(path)
	}
	if err := os.Rename(path+staged, path); err != nil {
		return fmt.Errorf("cannot activate the staged configuration: %v", err)
	}
	return d.SyncDir(filepath.Dir(path))
}

// Discard removes the staged file. If there is none, it succeeds without writing anything.
func (d Disk) Discard(path string) error {
	path = Follow(path)
	if _, err := os.Lstat(path + staged); os.IsNotExist(err) {
		// Do not call Remove: on a read-only file system it fails even if the file does not exist.
		return nil
	}
	if err := os.Remove(path + staged); err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("cannot discard staged configuration: %v", err)
	}
	return d.SyncDir(filepath.Dir(path))
}

// replace replaces the file at path with text, without syncing the directory. `like` is the path of a
// template file; if that file exists, the new file gets its mode and owner, as in WriteFile.
func (d Disk) replace(path, like string, text []byte, mode fs.FileMode) error {
	next, err := d.beside(path, like, text, mode)
	if err != nil {
		return err
	}
	return rename(next, path)
}

func rename(next, path string) error {
	if err := os.Rename(next, path); err != nil {
		os.Remove(next)
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	return nil
}

// beside writes text to a new temporary file in the directory of path, and returns its name.
func (d Disk) beside(path, like string, text []byte, mode fs.FileMode) (next string, err error) {
	f, err := d.create(filepath.Dir(path), "."+filepath.Base(path)+".")
	if err != nil {
		return "", fmt.Errorf("cannot write %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			f.Close() // a second Close is harmless
			os.Remove(f.Name())
			err = fmt.Errorf("cannot write %s: %w", path, err)
		}
	}()
	if fi, err := os.Stat(like); err == nil {
		mode = fi.Mode().Perm() & (mode | 0o770)
		if st, ok := fi.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 {
			if err := f.Chown(int(st.Uid), int(st.Gid)); err != nil {
				return "", err
			}
		}
	}
	if err := f.Chmod(mode); err != nil {
		return "", err
	}
	if _, err := f.Write(text); err != nil {
		return "", err
	}
	if err := d.sync(f); err != nil {
		return "", err
	}
	return f.Name(), f.Close()
}

// SyncDir syncs a directory, which makes renames in it durable.
func (d Disk) SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("cannot sync directory %s: %v", dir, err)
	}
	defer f.Close()
	if err := d.sync(f); err != nil {
		return fmt.Errorf("cannot sync directory %s: %v", dir, err)
	}
	return nil
}

// Follow resolves the symbolic links in path. If that fails, it returns path unchanged.
func Follow(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}
