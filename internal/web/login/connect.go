package login

import (
	"errors"
	"fmt"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// connect returns the descriptor of a connection to the socket at path that was
// made by this user: SO_PEERCRED and SO_PEERGROUPS say so for as long as it lasts.
func (who *identity) connect(path string) (int, error) {
	type end struct {
		fd  int
		err error
	}
	ended := make(chan end, 1)
	go func() {
		// The thread takes on the user and ends with the goroutine, because it is
		// never unlocked: no other goroutine runs on it.
		runtime.LockOSThread()
		fd, err := who.dial(path)
		ended <- end{fd, err}
	}()
	e := <-ended
	return e.fd, e.err
}

// unchanged is an id that setresuid(2) leaves as it is.
const unchanged = ^uintptr(0)

// dial changes the effective ids of this thread alone, which the C library's and
// Go's functions would do for the whole process. The real ones stay root's, so
// that the user can send the process no signal.
func (who *identity) dial(path string) (int, error) {
	var groups unsafe.Pointer
	if len(who.groups) > 0 {
		groups = unsafe.Pointer(&who.groups[0])
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(who.groups)), uintptr(groups), 0); errno != 0 {
		return -1, fmt.Errorf("cannot switch to the groups of %s: %w", who.name, errno)
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESGID, unchanged, uintptr(who.gid), unchanged); errno != 0 {
		return -1, fmt.Errorf("cannot switch to the group of %s: %w", who.name, errno)
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(who.uid), unchanged); errno != 0 {
		return -1, fmt.Errorf("cannot switch to user %s: %w", who.name, errno)
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, err
	}
	for deadline := time.Now().Add(dialTime); ; time.Sleep(10 * time.Millisecond) {
		// EAGAIN: the queue of the socket is full.
		err = unix.Connect(fd, &unix.SockaddrUnix{Name: path})
		if !errors.Is(err, unix.EAGAIN) || time.Now().After(deadline) {
			break
		}
	}
	if err != nil {
		unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

// dialTime bounds the way to cmand.
const dialTime = 2 * time.Second
