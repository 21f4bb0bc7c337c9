package getopt

import (
	"fmt"
	"io"
	"sync/atomic"
)

// output is a standard output that remembers a failed write.
type output struct {
	to       io.Writer
	failure  atomic.Pointer[error]
	changing bool
}

func (o *output) Write(text []byte) (int, error) {
	n, err := o.to.Write(text)
	if err != nil {
		o.failure.Store(&err)
	}
	return n, err
}

// Checked wraps the standard output of a command, so that Lost reports a failed write.
func Checked(stdout io.Writer) io.Writer {
	if _, ok := stdout.(*output); ok {
		return stdout
	}
	return &output{to: stdout}
}

// Changing declares that the command changes something. Lost output then does not fail it, because a script would
// repeat the change.
func Changing(stdout io.Writer) {
	if o, ok := stdout.(*output); ok {
		o.changing = true
	}
}

// Lost returns an error if a command that only prints could not write to its Checked output.
func Lost(stdout io.Writer) error {
	if o, ok := stdout.(*output); ok && !o.changing && o.failure.Load() != nil {
		return fmt.Errorf("the output is incomplete: %w", *o.failure.Load())
	}
	return nil
}

// Unwrap undoes Checked, for a caller that needs the file.
func Unwrap(w io.Writer) io.Writer {
	if o, ok := w.(*output); ok {
		return o.to
	}
	return w
}
