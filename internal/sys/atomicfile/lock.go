package atomicfile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/wait"
)

// LockTime is how long Lock waits for another editor.
const LockTime = 30 * time.Second

// Lock blocks other editors of the file at path until `unlock` is called or the program exits. It uses
// flock(2) on the file itself, so only users who can read the file can hold the lock. If the file does not
// exist, Lock locks the directory. If neither can be opened, Lock succeeds without locking and `unlock` does
// nothing. An error means that another editor did not release the lock in time.
func Lock(ctx context.Context, path string) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, LockTime)
	defer cancel()
	for {
		f, err := openLock(Follow(path))
		if err != nil {
			return func() {}, nil
		}
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		busy := errors.Is(err, syscall.EWOULDBLOCK) || errors.Is(err, syscall.EINTR)
		if busy && inherited(f) {
			f.Close()
			return func() {}, nil
		}
		if !busy && isLatest(f, Follow(path)) {
			return func() { f.Close() }, nil
		}
		f.Close()
		if wait.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil, fmt.Errorf("another program is editing %s: %w", path, ctx.Err())
		}
	}
}

// inherited reports whether this process has inherited the lock from its parent, as it does under
// flock(1). An inherited file descriptor shares the lock.
func inherited(f *os.File) bool {
	own, err := f.Stat()
	if err != nil {
		return false
	}
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return false
	}
	for _, e := range entries {
		fd, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC != 0 {
			continue // not an inherited descriptor
		}
		if fi, err := os.Stat("/proc/self/fd/" + e.Name()); err == nil && os.SameFile(fi, own) && syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			return true
		}
	}
	return false
}

func openLock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // O_NONBLOCK keeps the open of a FIFO from blocking.
	if errors.Is(err, os.ErrNotExist) {
		return os.Open(filepath.Dir(path))
	}
	return f, err
}

// isLatest reports whether f is still the file at path, that is, no editor has replaced it since f was
// opened.
func isLatest(f *os.File, path string) bool {
	now, err := os.Stat(path)
	if err != nil {
		return true // the file does not exist, so nothing has replaced it
	}
	fi, err := f.Stat()
	return err == nil && os.SameFile(fi, now)
}
