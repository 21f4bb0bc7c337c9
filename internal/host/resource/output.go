package resource

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/proc"
)

const (
	maxOutput = 1 << 20  // bytes of output that are kept per run; the buffer can hold twice as many
	pipeSize  = 64 << 10 // default capacity of a pipe; see pipe(7)
)

// output captures an agent's output through a pipe.
type output struct {
	from, to *os.File
	text     []byte
	read     chan error // receives the error that ended the reading goroutine
}

func newOutput() (*output, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("cannot capture agent output: %w", err)
	}
	_ = to.Chmod(0o666) // Without this mode, only agent processes that run as root could open /dev/stderr.
	o := &output{from: from, to: to, read: make(chan error, 1)}
	go func() {
		chunk := make([]byte, 4096)
		for {
			n, err := from.Read(chunk)
			o.keep(chunk[:n])
			if err != nil {
				o.read <- err
				return
			}
		}
	}()
	return o, nil
}

func (o *output) keep(more []byte) {
	if o.text = append(o.text, more...); len(o.text) > 2*maxOutput {
		o.text = o.text[:copy(o.text, o.text[len(o.text)-maxOutput:])]
	}
}

// end returns the captured output. Call it after the agent has exited. A server that the agent started
// may keep writing to the pipe; that output is discarded.
func (o *output) end() string {
	o.to.Close()
	_ = o.from.SetReadDeadline(time.Now())
	if err := <-o.read; errors.Is(err, io.EOF) || !o.rest() {
		o.from.Close()
	} else {
		go o.drain()
	}
	return string(o.text)
}

// rest reads the data that remains in the pipe, and reports whether a writer may still have the pipe
// open.
func (o *output) rest() bool {
	n, chunk := 1, make([]byte, pipeSize)
	conn, err := o.from.SyscallConn()
	for i := 0; i < 2 && n > 0 && err == nil; i++ {
		err = conn.Control(func(fd uintptr) { n, _ = unix.Read(int(fd), chunk) })
		o.keep(chunk[:max(0, n)])
	}
	return n != 0
}

// drain discards all further output. It uses cat(1), which outlives cmand, because SIGPIPE would kill a
// server whose pipe has no reader.
func (o *output) drain() {
	defer o.from.Close()
	cat := exec.Command("/bin/cat")
	cat.Stdin, cat.SysProcAttr = o.from, &syscall.SysProcAttr{Setsid: true}
	if proc.Spawn(cat) != nil || cat.Wait() != nil {
		_ = o.from.SetReadDeadline(time.Time{})
		_, _ = io.Copy(io.Discard, o.from)
	}
}

// lastLines returns the last five lines of an agent's output as plain text, without trailing blank lines.
// If the output contains an ocf-exit-reason line, it returns only that reason.
func lastLines(text string) string {
	text = text[max(0, len(text)-4096):]
	lines := strings.Split(strings.TrimSpace(proc.Plain(text)), "\n")
	for _, line := range slices.Backward(lines) {
		if reason, ok := strings.CutPrefix(line, "ocf-exit-reason:"); ok {
			return reason
		}
	}
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}
