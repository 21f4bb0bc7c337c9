package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/sys/proc"
)

const (
	dlmControld = "dlm_controld"
	lvmlockd    = "lvmlockd"

	commandTimeout = 2 * time.Minute
	daemonTimeout  = 30 * time.Second // time allowed for a daemon to start or stop
)

// System runs commands and the lock daemons dlm_controld and lvmlockd. A daemon is identified by its program
// name.
type System interface {
	Installed(program string) bool
	// Run returns a command's standard output. The error contains its standard error.
	Run(ctx context.Context, argv ...string) (string, error)
	// PID returns the daemon's process ID, or 0 if it is not running.
	PID(daemon string) int
	// Start starts a daemon and waits until `ready` returns true.
	Start(ctx context.Context, argv []string, ready func() bool) error
	Stop(ctx context.Context, daemon string) error
}

// Host gives access to the storage configuration and state of a node.
type Host struct {
	Root   string // prefix of all paths; empty except in tests
	System System
}

// Local returns this host. Only one goroutine at a time may run commands on it.
func Local() Host { return Host{System: &localSystem{}} }

func (h Host) path(name string) string { return filepath.Join(h.Root, name) }

// read returns the content of a file, or "" if it cannot be read.
func (h Host) read(name string) string {
	text, _ := os.ReadFile(h.path(name))
	return string(text)
}

func (h Host) exists(name string) bool {
	_, err := os.Stat(h.path(name))
	return err == nil
}

const logDir = "/var/log/cluster"

var daemons = map[string]proc.Daemon{
	dlmControld: {Name: dlmControld, LockFile: "/run/dlm_controld/dlm_controld.pid", LogFile: logDir + "/dlm_controld.log"},
	lvmlockd:    {Name: lvmlockd, LockFile: "/run/lvmlockd.pid", LogFile: logDir + "/lvmlockd.log"},
}

type localSystem struct {
	hung *exec.Cmd // a command that survived SIGKILL; further commands would pile up behind it
}

func (*localSystem) Installed(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}

func (l *localSystem) Run(ctx context.Context, argv ...string) (string, error) {
	if l.hung != nil && l.hung.Process.Signal(syscall.Signal(0)) == nil {
		return "", fmt.Errorf("%s is blocked in the kernel; check dlm_tool ls and the storage paths", strings.Join(l.hung.Args, " "))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, commandTimeout, errTimeout)
	defer cancel()
	stdout, stderr := proc.Head(16<<20), proc.Tail(400)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.Env = append(os.Environ(), "LC_ALL=C", "LVM_SUPPRESS_FD_WARNINGS=1")
	err := proc.Run(ctx, cmd)
	if err == nil {
		return stdout.Raw(), nil
	}
	if errors.Is(err, proc.ErrUnkillable) {
		l.hung = cmd
	}
	if detail := strings.Fields(stderr.String()); proc.ExitCode(err) > 0 && len(detail) > 0 {
		err = errors.New(strings.Join(detail, " "))
	}
	return "", fmt.Errorf("%s failed: %w", strings.Join(argv, " "), err)
}

func (*localSystem) PID(daemon string) int {
	// An error is treated as "not running". That is safe, because a second instance of the daemon would
	// fail on the same lock file.
	pid, _ := daemons[daemon].PID()
	return pid
}

func (l *localSystem) Start(ctx context.Context, argv []string, ready func() bool) error {
	if err := os.MkdirAll(logDir, 0o755); err != nil {
		return err
	}
	name := argv[0]
	child, err := daemons[name].Start(argv)
	if err != nil {
		return err
	}
	exited := false
	err = await(ctx, daemonTimeout, func() bool {
		select {
		case <-child.Done():
			exited = true
		default:
		}
		return exited || l.PID(name) != 0 && ready()
	})
	switch {
	case exited:
		return fmt.Errorf("%s did not start (%s): %s; see journalctl -t %[1]s", name, child.Outcome(), child.LastLogLine(""))
	case err != nil:
		return fmt.Errorf("%s is not responding: %w", name, err)
	}
	// Losing a lock daemon to the OOM killer would get the node fenced. The error is ignored, because
	// containers forbid this write.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", l.PID(name)), []byte("-1000"), 0)
	return nil
}

// Stop sends SIGTERM until the daemon exits. It never uses SIGKILL: a daemon that ignores SIGTERM still has
// lockspaces, and must not be killed.
func (l *localSystem) Stop(ctx context.Context, daemon string) error {
	err := await(ctx, daemonTimeout, func() bool {
		pid := l.PID(daemon)
		return pid <= 0 || syscall.Kill(pid, syscall.SIGTERM) == syscall.ESRCH
	})
	if err != nil {
		return fmt.Errorf("%s did not exit, so it probably still has lockspaces: %w", daemon, err)
	}
	return nil
}
