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

// ErrIrregular is the error of a file that is neither a regular one nor a folder.
var ErrIrregular = errors.New("not a regular file")

// ReadFile is os.ReadFile for cluster.conf: a FIFO would have the program wait for ever,
// and a device may have no end. What the caller has opened, as a shell does for <(command),
// is read whatever it is. Input above MaxSize fails with ErrTooLarge.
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

// Unchanged refuses to go on with an edit when the file at path does not hold the text that
// was read: cmand has a newer version, or an editor that knows no lock.
func Unchanged(path string, text []byte) error {
	if now, err := ReadFile(path); err == nil && !bytes.Equal(now, text) {
		return fmt.Errorf("%s: another program changed the file; try again", path)
	}
	return nil
}

// Regular refuses a file that is neither a regular one nor a folder; the system has its own
// words for that.
func Regular(path string, fi fs.FileInfo) error {
	if fi.Mode().IsRegular() || fi.IsDir() {
		return nil
	}
	return &fs.PathError{Op: "open", Path: path, Err: ErrIrregular}
}
