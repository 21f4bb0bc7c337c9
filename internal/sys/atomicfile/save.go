package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// BackupError is the error from Save if the old file could not be backed up. The file is unchanged.
type BackupError struct{ Err error }

func (k *BackupError) Error() string {
	return fmt.Sprintf("cannot back up the old configuration: %v", k.Err)
}
func (k *BackupError) Unwrap() error { return k.Err }

// Save is like WriteFile, for a cluster.conf that an administrator edits. It keeps the previous file as
// path.old, replacing any earlier backup. The new file always has mode 0640
// (docs/dev/rhcs/ccs_tool.md, "Common rules of the editing commands").
//
// RHCS renamed the old file first. Save instead keeps a complete file at path at all times.
// The error is a *BackupError or wraps the system error.
func Save(path string, text []byte) error {
	path = Follow(path)
	next, err := Disk{}.beside(path, path, text, newMode)
	if err != nil {
		return err
	}
	defer os.Remove(next) // no effect after a successful rename
	if err := os.Chmod(next, newMode); err != nil {
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	if err := keep(path, os.Link); err != nil {
		return &BackupError{err}
	}
	if err := rename(next, path); err != nil {
		return err
	}
	return Disk{}.SyncDir(filepath.Dir(path))
}

// keep hard-links the file at path to path.old, if the file exists. Other users lose access. If either
// fails, it copies the file.
func keep(path string, hardLink func(from, to string) error) error {
	fi, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !fi.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", path)
	}
	// link(2) cannot replace an existing file, so link to a temporary name and rename that.
	link := path + ".old.tmp"
	if err := os.Remove(link); err != nil && !os.IsNotExist(err) {
		return err
	}
	if os.Chmod(path, fi.Mode()&^0o007) != nil || hardLink(path, link) != nil {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return Disk{}.replace(path+".old", path, text, newMode)
	}
	err = os.Rename(link, path+".old")
	// Rename leaves the temporary link in place after an error, or if both names were already the same file.
	os.Remove(link)
	return err
}
