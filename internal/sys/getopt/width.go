package getopt

import (
	"io"
	"os"

	"golang.org/x/term"
)

// Width returns the number of columns of a terminal, or 80 if that is unknown.
func Width(w io.Writer) int {
	if f, ok := Unwrap(w).(*os.File); ok {
		if columns, _, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 {
			return columns
		}
	}
	return 80
}
