// Package proc runs child processes that may hang, flood their output or resist SIGKILL. Each child gets
// its own process group. When its context is done, the child is killed with its descendants, and the
// caller regains control even if the child is blocked in the kernel.
package proc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"
)

// KillTimeout is how long a process may take to exit after SIGKILL.
const KillTimeout = time.Second

// outputTimeout is the default for exec.Cmd.WaitDelay: how long output is still read after
// the child has exited, if a daemon that it started keeps the pipes open. The child's own
// output is never lost.
const outputTimeout = time.Second

// ErrUnkillable means that a process survived SIGKILL, usually because of blocked I/O.
var ErrUnkillable = errors.New("did not exit after SIGKILL")

// Process is a started child.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error // valid once done is closed
}

// Run starts cmd and waits for it. See Start and Process.Wait.
func Run(ctx context.Context, cmd *exec.Cmd) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// execve blocks if the program is on a hung file system, so starting is subject to ctx too.
	started, result := make(chan struct{}), make(chan error, 1)
	go func() {
		p, err := Start(cmd)
		close(started)
		if err == nil {
			err = p.Wait(ctx)
		}
		result <- err
	}()
	select {
	case <-started:
	case <-ctx.Done():
		if !closedWithin(started, KillTimeout) {
			return fmt.Errorf("%w; %s is still loading", context.Cause(ctx), cmd.Path)
		}
	}
	return <-result
}

// Start starts cmd, which must come from exec.Command. An unkillable child can write after
// Wait has returned, so its output should go to a file or a Buffer.
func Start(cmd *exec.Cmd) (*Process, error) {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true
	cmd.WaitDelay = cmp.Or(cmd.WaitDelay, outputTimeout)
	outputs, err := redirect(cmd)
	if err == nil {
		err = Spawn(cmd)
	}
	for _, o := range outputs {
		o.to.Close()
	}
	if err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		if err := cmd.Wait(); !errors.Is(err, exec.ErrWaitDelay) {
			p.err = err
		}
		p.err = cmp.Or(p.err, finish(outputs, cmd.WaitDelay))
	}()
	return p, nil
}

// Wait returns nil or an *exec.ExitError if the child exits by itself. Daemons that the child started keep
// running. If ctx is done first, Wait kills the child and returns the context's cause, together with
// ErrUnkillable if the child survives.
func (p *Process) Wait(ctx context.Context) error {
	select {
	case <-p.done:
		return p.err
	case <-ctx.Done():
	}
	if err := p.Kill(); err != nil {
		return fmt.Errorf("%w; %w", context.Cause(ctx), err)
	}
	if ExitCode(p.err) >= 0 { // The child exited by itself before the signal arrived.
		return p.err
	}
	return context.Cause(ctx)
}

// Kill kills the child and its descendants, and waits a bounded time for the child to exit. It does nothing
// once the child has exited and its output has been read, because the PID may have been reused.
func (p *Process) Kill() error {
	select {
	case <-p.done:
		return nil
	default:
	}
	KillTree(p.cmd.Process.Pid)
	if closedWithin(p.done, KillTimeout) {
		return nil
	}
	if exited := p.cmd.Process.Signal(syscall.Signal(0)) != nil; exited && closedWithin(p.done, p.cmd.WaitDelay+KillTimeout) {
		return nil
	}
	return fmt.Errorf("process %d %w", p.cmd.Process.Pid, ErrUnkillable)
}

func closedWithin(ch <-chan struct{}, timeout time.Duration) bool {
	select {
	case <-ch:
		return true
	case <-time.After(timeout):
		return false
	}
}

// ExitCode returns the exit status for a result of Run or Wait, or -1 if there is none.
func ExitCode(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	if err != nil {
		return -1
	}
	return 0
}
