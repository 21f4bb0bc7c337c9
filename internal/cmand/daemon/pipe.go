package daemon

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Pipe is the named pipe for manual fence confirmation (override_path). An administrator, or
// fence_ack_manual, writes to it the names of nodes that are certainly off.
type Pipe interface {
	io.ReadCloser
	// SetReadDeadline sets the time at which Read fails with os.ErrDeadlineExceeded.
	SetReadDeadline(at time.Time) error
	// There reports whether the pipe still exists at its path.
	There() bool
}

// OpenPipe creates a named pipe that only root may write to, and its directory. It replaces a leftover pipe.
// Any other file at the path is an error, and is left in place. A writer that opens the pipe does not block
// (docs/dev/rhcs/fencing-quorum.md, "fenced: details not in cman.md").
func OpenPipe(path string) (Pipe, error) {
	if !filepath.IsAbs(path) {
		return nil, fmt.Errorf("override_path %q is not absolute", path)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	if err := RemovePipe(path); err != nil {
		return nil, err
	}
	if err := unix.Mkfifo(path, 0o600); err != nil {
		return nil, &fs.PathError{Op: "mkfifo", Path: path, Err: err}
	}
	// With O_RDWR, the open does not wait for a writer, and reads do not end when a writer closes the pipe.
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().Type() != fs.ModeNamedPipe {
		err = notAPipe(path)
	}
	if err == nil {
		err = f.Chmod(0o600) // set the mode regardless of the umask
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return &pipe{f, info}, nil
}

// RemovePipe removes a leftover pipe. A missing file is not an error, but a file of another type is.
func RemovePipe(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeNamedPipe:
		return notAPipe(path)
	}
	return os.Remove(path)
}

func notAPipe(path string) error { return fmt.Errorf("%s is not a named pipe", path) }

type pipe struct {
	*os.File
	info fs.FileInfo
}

func (p *pipe) There() bool {
	info, err := os.Lstat(p.Name())
	return err == nil && os.SameFile(info, p.info)
}

// Close closes the pipe and removes it, unless another file has replaced it.
func (p *pipe) Close() error {
	var err error
	if p.There() {
		err = os.Remove(p.Name())
	}
	return errors.Join(err, p.File.Close())
}
