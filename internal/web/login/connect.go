package login

import (
	"errors"
	"fmt"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// connect connects to the socket at path as this user, and returns the descriptor. SO_PEERCRED and
// SO_PEERGROUPS report that user for the lifetime of the connection.
func (who *identity) connect(path string) (int, error) {
	type end struct {
		fd  int
		err error
	}
	ended := make(chan end, 1)
	go func() {
		// dial changes this thread's credentials. The thread is never unlocked, so no other goroutine runs on
		// it and it exits with this goroutine.
		runtime.LockOSThread()
		fd, err := who.dial(path)
		ended <- end{fd, err}
	}()
	e := <-ended
	return e.fd, e.err
}

// unchanged is the ID that makes setresuid(2) keep the current value.
const unchanged = ^uintptr(0)

// dial connects to path with the user's effective IDs. It uses raw system calls to change the IDs of only the
// calling thread, because the wrappers in Go and the C library change the whole process. The real IDs remain
// root's, so that the user cannot send signals to the process.
func (who *identity) dial(path string) (int, error) {
	var groups unsafe.Pointer
	if len(who.Groups) > 0 {
		groups = unsafe.Pointer(&who.Groups[0])
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(who.Groups)), uintptr(groups), 0); errno != 0 {
		return -1, fmt.Errorf("cannot switch to the groups of %s: %w", who.Name, errno)
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESGID, unchanged, uintptr(who.GID), unchanged); errno != 0 {
		return -1, fmt.Errorf("cannot switch to the group of %s: %w", who.Name, errno)
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(who.UID), unchanged); errno != 0 {
		return -1, fmt.Errorf("cannot switch to user %s: %w", who.Name, errno)
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, err
	}
	for deadline := time.Now().Add(dialTime); ; time.Sleep(10 * time.Millisecond) {
		// Retry on EAGAIN, which means that the socket's listen queue is full.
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

// dialTime is the timeout for connecting to cmand.
const dialTime = 2 * time.Second
