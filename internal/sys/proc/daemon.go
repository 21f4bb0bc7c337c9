package proc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Daemon describes a program that outlives the process that starts it. The program must hold an fcntl lock on
// LockFile while it runs. A restarted supervisor finds the program by that lock, which unlike a stored PID
// cannot be stale.
type Daemon struct {
	Name     string // for messages
	LockFile string
	LogFile  string // receives standard output and standard error
}

// Child is a Daemon that this process has started.
type Child struct {
	LogOffset int64 // the size of the log before the start

	daemon Daemon
	cmd    *exec.Cmd
	done   chan struct{}
}

// PID returns the process that holds the daemon's lock, or 0 if the daemon is not running.
func (d Daemon) PID() (int, error) {
	f, err := os.Open(d.LockFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("cannot determine whether %s is running: %v", d.Name, err)
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock); err != nil {
		return 0, fmt.Errorf("cannot determine whether %s is running: %s: %v", d.Name, d.LockFile, err)
	}
	if lock.Type == unix.F_UNLCK {
		return 0, nil
	}
	return int(lock.Pid), nil
}

// Lock is called by the daemon itself. It takes the lock for the life of the process, and fails if another
// instance is running. The daemon must not call PID afterwards, because closing any descriptor of the file
// releases an fcntl lock.
func (d Daemon) Lock() error {
	fd, err := unix.Open(d.LockFile, unix.O_CREAT|unix.O_WRONLY|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return fmt.Errorf("cannot open %s: %v", d.LockFile, err)
	}
	if err := unix.FcntlFlock(uintptr(fd), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		unix.Close(fd)
		return fmt.Errorf("%s is already running: cannot lock %s: %v", d.Name, d.LockFile, err)
	}
	return nil
}

// MemoryLog returns the path of a log file under /run, for use if the disk of LogFile has failed.
func (d Daemon) MemoryLog() string { return filepath.Join("/run/cluster", filepath.Base(d.LogFile)) }

// UsableLog returns LogFile, or MemoryLog if the disk of LogFile is read-only, full or broken.
func (d Daemon) UsableLog() string {
	f, err := os.OpenFile(d.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err == nil {
		f.Close()
	}
	diskFailed := errors.Is(err, unix.EROFS) || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EIO)
	if diskFailed && os.MkdirAll(filepath.Dir(d.MemoryLog()), 0o755) == nil {
		return d.MemoryLog()
	}
	return d.LogFile
}

// Start runs argv, which must stay in the foreground, in a session of its own, so that signals
// to the caller's process group do not reach it. Its environment is PATH and env.
func (d Daemon) Start(argv []string, env ...string) (*Child, error) {
	d.LogFile = d.UsableLog()
	out, err := os.OpenFile(d.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot open %s's log: %v", d.Name, err)
	}
	defer out.Close()
	info, err := out.Stat()
	if err != nil {
		return nil, fmt.Errorf("cannot open %s's log: %v", d.Name, err)
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := Spawn(cmd); err != nil {
		return nil, fmt.Errorf("cannot start %s: %v", d.Name, err)
	}
	c := &Child{LogOffset: info.Size(), daemon: d, cmd: cmd, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		_ = cmd.Wait() // ProcessState keeps the result
	}()
	return c, nil
}

// Wait blocks until the daemon has exited, regardless of who started it. If ctx is done first, it returns
// the context's cause.
func (d Daemon) Wait(ctx context.Context) error {
	pid, err := d.PID()
	if err != nil || pid == 0 {
		return err
	}
	return d.withProcess(pid, func(pidfd int) error {
		if awaitExit(ctx, pidfd) {
			return nil
		}
		return context.Cause(ctx)
	})
}

// Stop sends SIGTERM to the daemon, regardless of who started it, and SIGKILL when ctx is done.
func (d Daemon) Stop(ctx context.Context) error {
	pid, err := d.PID()
	if err != nil || pid == 0 {
		return err
	}
	return d.terminate(ctx, pid)
}

func (d Daemon) terminate(ctx context.Context, pid int) error {
	return d.withProcess(pid, func(pidfd int) error {
		if err := unix.PidfdSendSignal(pidfd, unix.SIGTERM, nil, 0); err != nil && err != unix.ESRCH {
			return fmt.Errorf("cannot stop %s: %v", d.Name, err)
		}
		if awaitExit(ctx, pidfd) {
			return nil
		}
		if err := unix.PidfdSendSignal(pidfd, unix.SIGKILL, nil, 0); err != nil && err != unix.ESRCH {
			return fmt.Errorf("cannot kill %s: %v", d.Name, err)
		}
		last, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if !awaitExit(last, pidfd) {
			return fmt.Errorf("cannot kill %s: process %d is still running after SIGKILL", d.Name, pid)
		}
		return fmt.Errorf("%s had to be killed: %w", d.Name, context.Cause(ctx))
	})
}

// withProcess calls the given function with a pidfd for process pid. It does nothing if the process has
// exited.
func (d Daemon) withProcess(pid int, use func(pidfd int) error) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err == unix.ESRCH {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot access %s (process %d): %v", d.Name, pid, err)
	}
	defer unix.Close(fd)
	return use(fd)
}

// awaitExit reports whether the process exits before ctx is done.
func awaitExit(ctx context.Context, pidfd int) bool {
	for {
		fds := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
		if n, err := unix.Poll(fds, 50); err == nil && n > 0 {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
	}
}

// HasArgument reports whether the process was started with the given argument.
func HasArgument(pid int, arg string) bool {
	cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return err == nil && bytes.Contains(cmdline, []byte("\x00"+arg+"\x00"))
}

// Done is closed when the child has exited.
func (c *Child) Done() <-chan struct{} { return c.done }

// Outcome describes how the child exited, waiting up to a second for the exit. It returns "" if c is nil
// or still running.
func (c *Child) Outcome() string {
	if c == nil || !closedWithin(c.done, time.Second) {
		return ""
	}
	return c.cmd.ProcessState.String()
}

// Stop is like Daemon.Stop, but also works before the child has taken its lock. c may be nil.
func (c *Child) Stop(ctx context.Context) error {
	if c == nil {
		return nil
	}
	select {
	case <-c.done: // The child has exited. Send no signal, because its PID may have been reused.
		return nil
	default:
		return c.daemon.terminate(ctx, c.cmd.Process.Pid)
	}
}

// LastLogLine returns the child's last log line. If skip is not empty, lines that contain it are ignored.
func (c *Child) LastLogLine(skip string) string {
	last := "no log output"
	f, err := os.Open(c.daemon.LogFile)
	if err != nil {
		return last
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return last
	}
	tail := make([]byte, 4096)
	// Ignore the error: ReadAt returns io.EOF if the log is shorter than the buffer.
	n, _ := f.ReadAt(tail, max(c.LogOffset, info.Size()-int64(len(tail))))
	for line := range strings.Lines(Plain(string(tail[:n]))) {
		if skip == "" || !strings.Contains(line, skip) {
			last = strings.TrimSpace(line)
		}
	}
	return last
}
