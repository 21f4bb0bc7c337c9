package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// BackupError is the error of a Save that could not back up the old text; the
// file is unchanged.
type BackupError struct{ Err error }

func (k *BackupError) Error() string {
	return fmt.Sprintf("cannot back up the old configuration: %v", k.Err)
}
func (k *BackupError) Unwrap() error { return k.Err }

// Save is WriteFile of a cluster.conf that an administrator edits. It keeps the old
// one as path.old, an older one of which is replaced. The new file has mode 0640
// whatever the old one had (ccs_tool, "Common rules of the editing commands").
//
// Unlike the original, which renamed the old file away first, there is a
// whole file at path at every moment. The error is a *BackupError, or holds the
// system's.
func Save(path string, text []byte) error {
	path = Follow(path)
	next, err := Disk{}.beside(path, path, text, newMode)
	if err != nil {
		return err
	}
	defer os.Remove(next) // unless it has another name by then
	if err := os.Chmod(next, newMode); err != nil {
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	if err := keep(path); err != nil {
		return &BackupError{err}
	}
	if err := rename(next, path); err != nil {
		return err
	}
	return Disk{}.SyncFolder(filepath.Dir(path))
}

// keep gives the file at path, if there is one, the name path.old as well.
func keep(path string) error {
	fi, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !fi.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", path)
	}
	// A link cannot replace a file, but a rename of it can.
	link := path + ".old.tmp"
	if err := os.Remove(link); err != nil && !os.IsNotExist(err) {
		return err
	}
	if err := os.Link(path, link); err != nil {
		return os.Rename(path, path+".old") // a file system without links
	}
	err = os.Rename(link, path+".old")
	os.Remove(link) // it is still there after an error, and when both were one file
	return err
}
