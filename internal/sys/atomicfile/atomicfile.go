// Package atomicfile writes small files so that a crash at any moment leaves the old
// text or the new one, whole.
package atomicfile

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// newMode is the mode of a cluster.conf that was not there before
// (cluster.conf, "File and general rules").
const newMode fs.FileMode = 0o640

// staged is what the name of a file not yet taken into use ends in
// (ccs_tool, "RHEL 5: update").
const staged = "-update"

// Disk is where files are written. The zero Disk is the host's own; tests have
// slow and full ones.
type Disk struct {
	// Create makes a file of a new name; nil: os.CreateTemp.
	Create func(dir, pattern string) (*os.File, error)
	// Sync makes a file or a folder last; nil: its own Sync.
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

// Replace is [Disk.Replace] of the host.
func Replace(path string, text []byte, mode fs.FileMode) error {
	return Disk{}.Replace(path, text, mode)
}

// WriteFile is [Disk.WriteFile] of the host.
func WriteFile(path string, text []byte, mode fs.FileMode) error {
	return Disk{}.WriteFile(path, text, mode)
}

// Discard is [Disk.Discard] of the host.
func Discard(path string) error { return Disk{}.Discard(path) }

// WriteFile puts text in the place of the file at path, so that after a crash
// at any moment the old text or the new is there, whole. A file that exists
// keeps its mode and owner; a new one gets mode. A symbolic link is followed.
//
// After an error the old text stands, unless the error says that the folder
// could not be synced: then the new one stands, and may be lost in a crash.
func (d Disk) WriteFile(path string, text []byte, mode fs.FileMode) error {
	path = Follow(path)
	if err := d.replace(path, path, text, mode); err != nil {
		return err
	}
	return d.SyncFolder(filepath.Dir(path))
}

// Replace is WriteFile for a file of the program's own: it gets mode, and the
// program's owner, whatever the old one had.
func (d Disk) Replace(path string, text []byte, mode fs.FileMode) error {
	if err := d.replace(path, "", text, mode); err != nil {
		return err
	}
	return d.SyncFolder(filepath.Dir(path))
}

// Overwrite writes text over that of the file at path, which must be as long.
// It needs no room, and so can do where WriteFile cannot. The text must be
// small: it is in one sector, of which after a crash the old or the new is there.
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

// sector is what a disk writes whole or not at all, in bytes.
const sector = 512

// Stage writes text durably beside the file at path, as path-update, and
// returns that name. The file at path is not changed; Activate puts the
// staged text in its place. An earlier staged text is replaced.
func (d Disk) Stage(path string, text []byte) (string, error) {
	path = Follow(path)
	err := d.replace(path+staged, path, text, newMode)
	if err == nil {
		err = d.SyncFolder(filepath.Dir(path))
	}
	return path + staged, err
}

// Activate puts text in the place of the file at path: by renaming what Stage
// has stored, or, when that is not text, by writing it now. After an error
// WriteFile's rule holds.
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
	return d.SyncFolder(filepath.Dir(path))
}

// Discard removes the staged text; there need not be one, and then nothing is
// written.
func (d Disk) Discard(path string) error {
	path = Follow(path)
	if _, err := os.Lstat(path + staged); os.IsNotExist(err) {
		return nil // a file system that is read-only would not say so
	}
	if err := os.Remove(path + staged); err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("cannot discard staged configuration: %v", err)
	}
	return d.SyncFolder(filepath.Dir(path))
}

// replace puts text in the place of the file at path; the folder is not synced.
// Mode and owner are those of the file like, if there is one.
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

// beside writes text to a new file beside path, and returns its name.
func (d Disk) beside(path, like string, text []byte, mode fs.FileMode) (next string, err error) {
	f, err := d.create(filepath.Dir(path), "."+filepath.Base(path)+".")
	if err != nil {
		return "", fmt.Errorf("cannot write %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			f.Close() // a second close does no harm
			os.Remove(f.Name())
			err = fmt.Errorf("cannot write %s: %w", path, err)
		}
	}()
	if fi, err := os.Stat(like); err == nil {
		mode = fi.Mode().Perm()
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

// SyncFolder makes a rename in the folder last.
func (d Disk) SyncFolder(dir string) error {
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

// Follow returns what a symbolic link points to, and any other path unchanged.
func Follow(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}
