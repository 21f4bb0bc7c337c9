package main

import (
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/xo/terminfo"
	"golang.org/x/term"

	"fangnetz/internal/sys/getopt"
)

// terminal describes stdout.
type terminal struct {
	columns int
	is      bool   // stdout is a terminal
	clear   string // escape sequence that clears the screen; empty if stdout is not a terminal
}

// openTerminal returns the properties of w. If w is not a terminal, the width is 80 columns. Otherwise
// it is the first positive value among $COLUMNS, the window size, terminfo's cols, and 80
// (docs/dev/rhcs/clustat.md, "Terminal width").
func openTerminal(w io.Writer) terminal {
	f, ok := getopt.Unwrap(w).(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return terminal{columns: 80}
	}
	ti, err := terminfo.Load(os.Getenv("TERM"))
	if err != nil {
		ti = &terminfo.Terminfo{}
	}
	t := terminal{is: true, clear: withoutPauses(string(ti.Strings[terminfo.ClearScreen]))}
	window, _, _ := term.GetSize(int(f.Fd()))
	env, _ := strconv.Atoi(os.Getenv("COLUMNS"))
	for _, n := range []int{env, window, ti.Num(terminfo.Columns), 80} {
		if n > 0 {
			t.columns = n
			break
		}
	}
	return t
}

// withoutPauses removes padding delays such as `$<5>` from a terminfo capability.
func withoutPauses(capability string) string {
	before, rest, ok := strings.Cut(capability, "$<")
	if !ok {
		return capability
	}
	_, after, _ := strings.Cut(rest, ">")
	return before + withoutPauses(after)
}
