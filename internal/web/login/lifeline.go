package login

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/proc"
)

// A checker holds a password, so it must end with its parent. It inherits the lifeline, a pipe whose only writer is the
// parent. The kernel sends SIGKILL when that end is closed, even if the checker is stopped or has changed its IDs.
// Pdeathsig would be cleared by such a change, and would fire when the starting thread exits.

// lifelineFD is the checker's descriptor of the lifeline.
const lifelineFD = 3

// runTied is like proc.Run, but the child's process group ends with this process. The child gets its input only once
// that is ensured.
func runTied(ctx context.Context, cmd *exec.Cmd, input []byte) error {
	lifeline, held, err := os.Pipe()
	if err != nil {
		return err
	}
	defer held.Close()
	defer lifeline.Close() // first, so that no signal is sent after the child has exited
	tie := sync.OnceValue(func() error { return killOnClose(lifeline, cmd.Process.Pid) })
	cmd.ExtraFiles, cmd.Stdin = []*os.File{lifeline}, gatedReader{tie, bytes.NewReader(input)}
	return proc.Run(ctx, cmd)
}

// gatedReader reads from text only if open succeeds.
type gatedReader struct {
	open func() error
	text *bytes.Reader
}

func (g gatedReader) Read(p []byte) (int, error) {
	if err := g.open(); err != nil {
		return 0, err
	}
	return g.text.Read(p)
}

// killOnClose has the kernel kill a process group when the last writer of a pipe is closed. See F_SETSIG in fcntl(2).
func killOnClose(reader *os.File, group int) error {
	raw, err := reader.SyscallConn()
	if err != nil {
		return err
	}
	var owner, signal, async error
	err = raw.Control(func(fd uintptr) {
		_, owner = unix.FcntlInt(fd, unix.F_SETOWN, -group)
		_, signal = unix.FcntlInt(fd, unix.F_SETSIG, int(unix.SIGKILL))
		_, async = unix.FcntlInt(fd, unix.F_SETFL, unix.O_ASYNC)
	})
	if err := errors.Join(err, owner, signal, async); err != nil {
		return fmt.Errorf("cannot tie process %d to its parent: %w", group, err)
	}
	return nil
}
