package hypervisor

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// qemuGone reports whether the QEMU process of a VM has certainly exited although libvirtd has not yet
// removed its PID file. It does not contact libvirtd.
func (c *conn) qemuGone(name string) bool {
	if c.pidDir == "" {
		return false
	}
	f, err := os.Open(filepath.Join(c.pidDir, name+".pid"))
	if err != nil {
		return false
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 32))
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return false
	}
	// QEMU inherits a lock on the file. The lock is visible even from another PID namespace.
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	unlocked := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type == unix.F_UNLCK
	return unlocked && exited(pid)
}

// exited reports whether a process has exited. A zombie has exited, but a process with a thread still
// blocked in the kernel has not.
func exited(pid int) bool {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err == unix.ESRCH
	}
	defer unix.Close(fd)
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return err == nil && n > 0
}

// StatusDir is where libvirt describes its running domains.
const StatusDir = statusDir
