package watchdog

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// initialPIDNamespace is the inode number of the host's own PID name space
// (PROC_PID_INIT_INO of the kernel's proc_ns.h).
const initialPIDNamespace = "pid:[4026531836]"

// sysrqTime is how long reboot(2) may take: it shuts devices down, and a
// sick one may hang.
const sysrqTime = 5 * time.Second

// reboot resets this host without a sync, and returns only when it cannot. In
// a PID name space of its own it ends that name space (reboot(2)); sysrq would
// hit the host around it and is left alone there.
func reboot() error {
	refused := make(chan error, 1)
	go func() { refused <- unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART) }()
	var err error
	select {
	case err = <-refused:
		err = fmt.Errorf("cannot reboot: %v", err)
	case <-time.After(sysrqTime):
		err = errors.New("cannot reboot: reboot(2) hangs")
	}
	if ns, nserr := os.Readlink("/proc/self/ns/pid"); nserr != nil || ns != initialPIDNamespace {
		return err
	}
	return errors.Join(err, os.WriteFile("/proc/sysrq-trigger", []byte("b"), 0))
}

// Reboot resets this host as [Serve] does, for a resource that must not go on where
// it cannot be stopped.
func Reboot() error { return reboot() }

// Harden prepares a process for [Serve]. Signals to end it are ignored: it ends
// when it is disarmed. It stays able to work when memory or disk are not: its
// code is read and kept in memory, and the kernel ends others before it when
// memory is short. The error says what of it failed.
func Harden() error {
	// SIGPIPE: the log may go to a pipe whose reader has died with cmand
	signal.Ignore(unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGPIPE)
	err := os.WriteFile("/proc/self/oom_score_adj", []byte("-1000"), 0)
	maps, merr := os.ReadFile("/proc/self/maps")
	for line := range strings.Lines(string(maps)) {
		var low, high, offset, inode uintptr
		var mode, dev string
		if _, serr := fmt.Sscanf(line, "%x-%x %s %x %s %d", &low, &high, &mode, &offset, &dev, &inode); serr != nil || inode == 0 || mode[0] != 'r' {
			continue
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK, low, high-low, 0); errno != 0 {
			merr = errors.Join(merr, errno)
			break
		}
	}
	// the rest only as it is used: Go reserves far more
	merr = errors.Join(merr, unix.Mlockall(unix.MCL_CURRENT|unix.MCL_FUTURE|unix.MCL_ONFAULT))
	if merr != nil {
		err = errors.Join(err, fmt.Errorf("cannot lock memory: %v", merr))
	}
	return err
}
