package conf

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// ErrIrregular is the error for a path that is neither a regular file nor a directory.
var ErrIrregular = errors.New("not a regular file")

// ReadFile is like os.ReadFile, but rejects special files: a FIFO could block forever, and a device may
// never reach end of file. A descriptor that the parent process has opened, as a shell does for
// <(command), is read regardless of its type. Input above MaxSize fails with ErrTooLarge.
func ReadFile(path string) ([]byte, error) {
	if strings.HasPrefix(path, "/dev/fd/") || path == "/dev/stdin" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return Read(f)
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	fi, err := f.Stat()
	if err == nil {
		err = Regular(path, fi)
	}
	if err != nil {
		return nil, err
	}
	if fi.Size() > MaxSize {
		return nil, &fs.PathError{Op: "read", Path: path, Err: ErrTooLarge}
	}
	return Read(f)
}

// Unchanged returns an error if the file at path differs from text, which the caller read before editing.
// That happens if cmand has installed a newer version, or if an editor has ignored the lock.
func Unchanged(path string, text []byte) error {
	if now, err := ReadFile(path); err == nil && !bytes.Equal(now, text) {
		return fmt.Errorf("%s: another program changed the file; try again", path)
	}
	return nil
}

// Regular returns an error if fi is neither a regular file nor a directory. A directory passes because
// reading it fails with the operating system's own message.
func Regular(path string, fi fs.FileInfo) error {
	if fi.Mode().IsRegular() || fi.IsDir() {
		return nil
	}
	return &fs.PathError{Op: "open", Path: path, Err: ErrIrregular}
}
