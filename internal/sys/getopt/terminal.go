package getopt

import (
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/term"
)

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := Unwrap(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Hint prints a line if w is a terminal. Scripts see only the output of RHCS.
func Hint(w io.Writer, format string, args ...any) {
	if IsTerminal(w) {
		fmt.Fprintf(w, format+"\n", args...)
	}
}

// wrappers are programs that only run another command.
var wrappers = []string{"timeout", "xargs", "sudo", "flock", "time", "find", "runuser", "su"}

// shells are the programs that can read a script or a person's commands.
var shells = []string{"sh", "bash", "dash", "ash", "ksh", "mksh", "zsh", "csh", "tcsh", "fish"}

// Typed reports whether a person has typed the command: stderr is a terminal, and the caller is an interactive shell. A
// script that ends with exec looks the same.
func Typed(stderr io.Writer) bool { return IsTerminal(stderr) && caller() == interactiveShell }

// Attended reports whether a person may read the output: stderr is a terminal, and the caller is no shell script.
func Attended(stderr io.Writer) bool { return IsTerminal(stderr) && caller() != shellScript }

type callerKind int

const (
	otherProgram callerKind = iota
	shellScript
	interactiveShell
)

// caller returns what has started this process, directly or through wrappers.
func caller() callerKind {
	for pid := strconv.Itoa(os.Getppid()); ; {
		line, _ := os.ReadFile("/proc/" + pid + "/cmdline") // an unreadable process is no known shell
		argv := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
		if !slices.Contains(wrappers, filepath.Base(argv[0])) {
			input, err := os.Readlink("/proc/" + pid + "/fd/0")
			fromTerminal := err != nil || slices.ContainsFunc([]string{"/dev/pts/", "/dev/tty", "/dev/console", "/dev/hvc"},
				func(prefix string) bool { return strings.HasPrefix(input, prefix) })
			return kindOf(argv, fromTerminal)
		}
		status, _ := os.ReadFile("/proc/" + pid + "/status")
		_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
		pid, _, _ = strings.Cut(rest, "\n")
	}
}

// kindOf classifies a process by its command line, and by whether its standard input is a terminal.
func kindOf(argv []string, fromTerminal bool) callerKind {
	if !slices.Contains(shells, filepath.Base(strings.TrimPrefix(argv[0], "-"))) { // a login shell has the dash
		return otherProgram
	}
	letters := ""
	for i := 1; i < len(argv) && !strings.ContainsAny(letters, "cs"); i++ {
		switch word := argv[i]; {
		case slices.Contains([]string{"--rcfile", "--init-file", "-o", "-O"}, word):
			i++ // skip its argument
		case strings.HasPrefix(word, "--"):
		case strings.HasPrefix(word, "-"):
			letters += word
		default:
			return shellScript
		}
	}
	if strings.Contains(letters, "i") || fromTerminal && !strings.Contains(letters, "c") {
		return interactiveShell
	}
	return otherProgram
}

// Slip is a part of a command line that a command would ignore. A typed command that changes anything refuses it.
type Slip struct {
	Words string // empty if there is no slip
	Form  string // the command line that was probably meant
}

func (s Slip) Error() string {
	return fmt.Sprintf("nothing was done, because %s would be ignored. Write:\n    %s", s.Words, s.Form)
}

// Refused prints a slip of a typed command, and reports whether it has.
func (s Slip) Refused(stderr io.Writer, program string) bool {
	refused := s.Words != "" && Typed(stderr)
	if refused {
		fmt.Fprintf(stderr, "%s: %v\n", filepath.Base(program), s)
	}
	return refused
}

// Surplus returns the slip of a command that uses only its first n operands.
func Surplus(operands []string, n int, form string) Slip {
	if len(operands) <= n {
		return Slip{}
	}
	var words []string
	for _, word := range operands[n:] {
		if key, _, ok := strings.Cut(word, "="); ok { // the value may be a password
			word = key + "=..."
		}
		words = append(words, word)
	}
	return Slip{strings.Join(words, " "), form}
}

// Overridden returns the slip of an option that is repeated with another argument, unless it is one of `repeatable`.
func Overridden(options iter.Seq2[Option, error], repeatable string) Slip {
	first := map[string]string{}
	for opt, err := range options {
		name := "--" + opt.Long
		if opt.Letter != 0 {
			name = "-" + string(opt.Letter)
		}
		if err != nil || name == "--" || slices.Contains(strings.Fields(repeatable), name) {
			continue
		}
		if arg, seen := first[name]; seen && arg != opt.Arg {
			return Slip{"the first " + name, "one command for each " + name}
		}
		first[name] = opt.Arg
	}
	return Slip{}
}
