package watchdog

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"

	"fangnetz/internal/sys/proc"

	"golang.org/x/sys/unix"
)

// initialPIDNamespace is the inode number of the host's initial PID namespace (PROC_PID_INIT_INO in the
// kernel's proc_ns.h).
const initialPIDNamespace = "pid:[4026531836]"

// reboot resets this host without a sync and returns only on failure. sysrq comes first, because reboot(2) stops
// most watchdog devices and can then hang in a faulty driver. Inside a child PID namespace, sysrq would reset the
// enclosing host, whereas reboot(2) terminates only that namespace.
func reboot() (err error) {
	if ns, _ := os.Readlink("/proc/self/ns/pid"); ns == initialPIDNamespace {
		err = os.WriteFile("/proc/sysrq-trigger", []byte("b"), 0)
	}
	return fmt.Errorf("cannot reboot: %v", errors.Join(err, unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART)))
}

// Reboot resets this host in the same way as [Serve]. It is meant for a resource that must not keep
// running but cannot be stopped.
func Reboot() error { return reboot() }

// Harden prepares the calling process for [Serve]. Termination signals are ignored, because the process
// should exit only when it is disarmed. To keep working when memory is short or the disk fails, the
// process locks its code into memory and exempts itself from the OOM killer. The error lists the steps
// that failed.
func Harden() error {
	// SIGPIPE is included because the log may go to a pipe whose reader died with cmand.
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
	merr = errors.Join(merr, proc.LockMemory())
	if merr != nil {
		err = errors.Join(err, fmt.Errorf("cannot lock memory: %v", merr))
	}
	return err
}
