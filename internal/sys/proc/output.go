package proc

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"
)

// output copies a child's pipe to a writer. Package exec would discard whatever it has not copied within
// WaitDelay, which on a busy host would truncate the output of a successful command.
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

// copy copies the pipe to w until all writers have closed it. When the read deadline expires, it copies
// the data that is still in the pipe and returns.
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

// finish waits for the outputs of a child that has exited. The child's descendants may keep writing until
// delay has passed.
func finish(outputs []*output, delay time.Duration) (err error) {
	for _, o := range outputs {
		// Ignore the error, which only means that the copy has finished and closed the pipe.
		_ = o.from.SetReadDeadline(time.Now().Add(delay))
	}
	for _, o := range outputs {
		err = errors.Join(err, <-o.result)
	}
	return err
}
