package getopt

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/term"
)

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Hint prints a line if w is a terminal. Scripts see only the output of RHCS.
func Hint(w io.Writer, format string, args ...any) {
	if IsTerminal(w) {
		fmt.Fprintf(w, format+"\n", args...)
	}
}
