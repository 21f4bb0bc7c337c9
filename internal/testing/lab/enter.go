package lab

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	rackMark = "FANGNETZ_LAB" // environment variable that holds the process's role in the rack
	partInit = "init"         // process 1
	partLab  = "lab"          // the program itself
	hostArg0 = "fangnetz-host"
	rackDir  = "/run/lab" // the hosts' disks, on the rack's own /run
)

// Enter moves the calling program into a rack: a private set of PID, mount, network, IPC and
// UTS namespaces. It must be the first call of main or TestMain. In the original process,
// Enter re-executes the program inside the rack, under a process 1, and exits with its status.
// In the re-executed program, Enter returns.
//
// The kernel does the cleanup. However the program exits, every process of the rack is killed,
// and its mounts, links and namespaces disappear with the last one. Racks are isolated from
// each other.
func Enter() {
	var status int
	var err error
	switch {
	case os.Args[0] == hostArg0:
		err = runHost(os.Args[1], os.Args[2])
	case os.Getenv(rackMark) == partLab:
		return
	case os.Getenv(rackMark) == partInit:
		if err = isolateMounts(); err == nil {
			status, err = again(partLab, 0)
		}
	case os.Geteuid() != 0:
		err = errors.New("creating the hosts' namespaces requires root")
	default:
		status, err = again(partInit, unix.CLONE_NEWPID|unix.CLONE_NEWNS|unix.CLONE_NEWNET|unix.CLONE_NEWIPC|unix.CLONE_NEWUTS)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		status = 1
	}
	os.Exit(status)
}

// again re-executes this program in the given role, forwards signals to it, and returns its
// exit status. Meanwhile it reaps orphans. The rack's process 1 inherits a host's process if
// the command that started it is killed, and a host is not dead until its last process is
// reaped.
func again(part string, cloneflags uintptr) (int, error) {
	// The child is killed when the thread that started it exits, so keep this thread.
	runtime.LockOSThread()
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, unix.SIGINT, unix.SIGTERM, unix.SIGQUIT)
	p, err := os.StartProcess("/proc/self/exe", os.Args, &os.ProcAttr{
		Env:   append(withoutMark(os.Environ()), rackMark+"="+part),
		Files: []*os.File{os.Stdin, os.Stdout, os.Stderr},
		Sys:   &syscall.SysProcAttr{Cloneflags: cloneflags, Pdeathsig: unix.SIGKILL},
	})
	if err != nil {
		return 0, fmt.Errorf("cannot create namespaces (a container must be privileged): %v", err)
	}
	go func() {
		for s := range signals {
			_ = p.Signal(s)
		}
	}()
	for {
		var ws unix.WaitStatus
		pid, err := unix.Wait4(-1, &ws, 0, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return 0, fmt.Errorf("cannot wait for the rack: %v", err)
		case pid == p.Pid && ws.Signaled():
			return 128 + int(ws.Signal()), nil
		case pid == p.Pid:
			return ws.ExitStatus(), nil
		}
	}
}

// withoutMark returns env without the rackMark variable.
func withoutMark(env []string) []string {
	return slices.DeleteFunc(env, func(s string) bool { return strings.HasPrefix(s, rackMark+"=") })
}

// isolateMounts makes the rack's mounts private. No mount propagates to the test machine, and
// that machine's processes are not visible through /proc or /run.
func isolateMounts() error {
	const cgroups = "/sys/fs/cgroup" // containers need the test machine's cgroups
	tree, err := unix.OpenTree(unix.AT_FDCWD, cgroups, unix.OPEN_TREE_CLONE|unix.AT_RECURSIVE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return fmt.Errorf("cannot keep %s: %v", cgroups, err)
	}
	defer unix.Close(tree)
	for _, m := range []mount{
		{"", "/", "", unix.MS_REC | unix.MS_PRIVATE, ""},
		{"proc", "/proc", "proc", unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC, ""},
		{"sysfs", "/sys", "sysfs", unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC, ""},
		{"tmpfs", "/run", "tmpfs", unix.MS_NOSUID, "mode=755"},
	} {
		if err := m.do(); err != nil {
			return err
		}
	}
	if err := unix.MoveMount(tree, "", unix.AT_FDCWD, cgroups, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return fmt.Errorf("cannot mount %s: %v", cgroups, err)
	}
	if err := unix.Sethostname([]byte("rack")); err != nil {
		return fmt.Errorf("cannot name the rack: %v", err)
	}
	return os.Mkdir(rackDir, 0o755)
}

type mount struct {
	source, target, fstype string
	flags                  uintptr
	options                string
}

func (m mount) do() error {
	if err := unix.Mount(m.source, m.target, m.fstype, m.flags, m.options); err != nil {
		return fmt.Errorf("cannot mount %q on %s: %v", m.fstype, m.target, err)
	}
	return nil
}
