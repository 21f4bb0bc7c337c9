// Fence_ack_manual confirms to cmand that a node that is waiting to be fenced is down. See
// fence_ack_manual(8).
//
// The warning, the usage and the success message go to stdout. Errors go to stderr as `fence_ack_manual:
// ...`. The prompt also goes to stderr, and appears only if stdin is a terminal.
//
// The exit status is 0 if cmand accepted the confirmation. It is 1 if cmand did not, or if the user did
// not answer `absolutely`.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/term"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/sys/getopt"
)

func main() { os.Exit(run(os.Args, os.Stdin, os.Stdout, os.Stderr)) }

func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return getopt.Run(&help, args, stdout, stderr, func(ctx context.Context, args []string) int {
		words := args[1:]
		if len(words) > 0 && words[0] == "-n" { // -n is recognized only as the first argument
			words = words[1:]
		}
		if len(words) == 0 || words[0] == "" || strings.HasPrefix(words[0], "-") {
			fmt.Fprintf(stdout, usage, args[0])
			return 1
		}
		node := words[0]
		if getopt.Surplus(words, 1, "fence_ack_manual "+node).Refused(stderr, args[0]) {
			return 1
		}
		fmt.Fprintf(stdout, warning, node)
		if !absolutely(stdin, stderr) {
			fmt.Fprintln(stdout, "Aborted.")
			return 1
		}
		if err := wire.New("").AckFence(ctx, node); err != nil {
			fmt.Fprintf(stderr, "%s: %s\n", filepath.Base(args[0]), wire.SystemError(err))
			return 1
		}
		fmt.Fprintln(stdout, "Done")
		return 0
	})
}

const usage = "usage:\n" +
	" \t%[1]s <nodename>\n" +
	" \t%[1]s -n <nodename>\n" +
	"\n" +
	"The -n flag exists to preserve compatibility with previous \n" +
	"releases of %[1]s, and is no longer required.\n"

const warning = "About to override fencing for %s.\n" +
	"Improper use of this command can cause severe file system damage.\n" +
	"\n"

// absolutely reads a line and reports whether it is the confirmation word "absolutely". Like bash's
// read, it prints a prompt only if stdin is a terminal.
func absolutely(stdin io.Reader, stderr io.Writer) bool {
	if f, ok := stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprint(stderr, "Continue [NO/absolutely]? ")
	}
	line, _ := bufio.NewReader(io.LimitReader(stdin, 1<<10)).ReadString('\n')
	return strings.Trim(line, " \t\n") == "absolutely"
}
