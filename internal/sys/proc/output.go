package proc

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"
)

// output copies a child's pipe to a writer. Package exec would discard whatever it has not copied
// within WaitDelay, so a busy host would turn a complete answer into a malformed one.
type output struct {
	from, to *os.File
	result   chan error
}

// redirect replaces cmd's Stdout and Stderr with pipes, unless they are files.
func redirect(cmd *exec.Cmd) (outputs []*output, err error) {
	streams := []*io.Writer{&cmd.Stdout, &cmd.Stderr}
	shared := cmd.Stdout == cmd.Stderr
	for _, stream := range streams {
		if _, isFile := (*stream).(*os.File); isFile || *stream == nil {
			continue
		}
		o := &output{result: make(chan error, 1)}
		if o.from, o.to, err = os.Pipe(); err != nil {
			return outputs, err
		}
		go o.copy(*stream)
		outputs, *stream = append(outputs, o), o.to
		if shared {
			cmd.Stderr = o.to
		}
	}
	return outputs, nil
}

// copy ends when all writers have closed the pipe. After the read deadline, it copies
// what the pipe holds and ends.
func (o *output) copy(w io.Writer) {
	defer o.from.Close()
	_, err := io.Copy(w, o.from)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = o.copyPending(w)
	}
	o.result <- err
}

func (o *output) copyPending(w io.Writer) error {
	conn, err := o.from.SyscallConn()
	if err != nil {
		return err
	}
	var pending int
	closed := conn.Control(func(fd uintptr) { pending, err = unix.IoctlGetInt(int(fd), unix.TIOCINQ) })
	if err = errors.Join(closed, err, o.from.SetReadDeadline(time.Time{})); err == nil {
		_, err = io.CopyN(w, o.from, int64(pending))
	}
	return err
}

// finish waits for the outputs of a child that has exited. Its descendants may write for a further delay.
func finish(outputs []*output, delay time.Duration) (err error) {
	for _, o := range outputs {
		_ = o.from.SetReadDeadline(time.Now().Add(delay)) // it fails if the copy is complete
	}
	for _, o := range outputs {
		err = errors.Join(err, <-o.result)
	}
	return err
}
