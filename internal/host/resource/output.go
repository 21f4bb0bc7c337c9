package resource

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxOutput = 1 << 20  // bytes that are kept of one run, or up to twice as many
	pipeSize  = 64 << 10 // pipe(7)
)

// output is a pipe, with what an agent has written to it.
type output struct {
	from, to *os.File
	text     []byte
	read     chan error // why the reading has ended
}

func newOutput() (*output, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("cannot capture agent output: %w", err)
	}
	_ = to.Chmod(0o666) // else only root could open /dev/stderr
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

// end returns what was written, when the agent has ended. A server that it has left running
// may go on writing.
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

// rest keeps what is in the pipe, and reports whether more may come.
func (o *output) rest() bool {
	n, chunk := 1, make([]byte, pipeSize)
	conn, err := o.from.SyscallConn()
	for i := 0; i < 2 && n > 0 && err == nil; i++ {
		err = conn.Control(func(fd uintptr) { n, _ = unix.Read(int(fd), chunk) })
		o.keep(chunk[:max(0, n)])
	}
	return n != 0
}

// drain has cat(1) read to the end, as it outlives cmand: SIGPIPE ends a server whose pipe has no
// reader.
func (o *output) drain() {
	defer o.from.Close()
	cat := exec.Command("/bin/cat")
	cat.Stdin, cat.SysProcAttr = o.from, &syscall.SysProcAttr{Setsid: true}
	if err := cat.Run(); err != nil {
		_ = o.from.SetReadDeadline(time.Time{})
		_, _ = io.Copy(io.Discard, o.from)
	}
}

// drawing is what moves a terminal's cursor and colours its text: the original agents
// log in colours.
var drawing = regexp.MustCompile(`\x1b\[[0-?]*[ -/]*[@-~]|[\x00-\x08\x0b-\x1f\x7f]`)

// lastLines are the last five of an output as plain text, blank ones at its end left out, or
// the reason that an OCF agent gives among others.
func lastLines(text string) string {
	text = text[max(0, len(text)-4096):]
	lines := strings.Split(strings.TrimSpace(drawing.ReplaceAllString(text, "")), "\n")
	for _, line := range slices.Backward(lines) {
		if reason, ok := strings.CutPrefix(line, "ocf-exit-reason:"); ok {
			return reason
		}
	}
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}
