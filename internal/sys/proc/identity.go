package proc

import (
	"context"

	"golang.org/x/sys/unix"
)

// Identity names a process for one boot, also across an exec and after its ID has been used again.
type Identity struct {
	PID     int
	Started string // in clock ticks since the boot
}

// Identify returns the identity of a running process.
func Identify(pid int) (Identity, error) {
	fields, err := status(pid)
	if err != nil {
		return Identity{}, err
	}
	return Identity{pid, fields[19]}, nil
}

// AwaitExit waits until the process has exited, or ctx ends. The process need not be a child.
func (p Identity) AwaitExit(ctx context.Context) {
	pidfd, err := unix.PidfdOpen(p.PID, 0)
	if err != nil {
		return
	}
	defer unix.Close(pidfd)
	if now, _ := Identify(p.PID); now == p {
		awaitExit(ctx, pidfd)
	}
}
