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

// Pipe is where the names of nodes are written that are off for certain.
type Pipe interface {
	io.ReadCloser
	// SetReadDeadline makes a Read return os.ErrDeadlineExceeded then.
	SetReadDeadline(at time.Time) error
	// There reports whether the pipe can still be found where it was made.
	There() bool
}

// OpenPipe makes a named pipe that root alone may write to, in a folder that
// it makes too. A pipe that was left there is replaced; anything else is an
// error, and stays. Whoever opens it to write is not held up (fencing-quorum,
// "fenced: details not in cman.md").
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
	// Open for both: it neither waits for a writer nor ends with one.
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().Type() != fs.ModeNamedPipe {
		err = notAPipe(path)
	}
	if err == nil {
		err = f.Chmod(0o600) // whatever the umask is
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return &pipe{f, info}, nil
}

// RemovePipe removes a pipe that was left behind. It is no error that there is
// none, and one that there is something else.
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

// Close takes the pipe away, unless there is another one in its place.
func (p *pipe) Close() error {
	var err error
	if p.There() {
		err = os.Remove(p.Name())
	}
	return errors.Join(err, p.File.Close())
}
