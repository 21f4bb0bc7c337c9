// Fence_tool shows the fence domain and waits for this node to join it. The fence domain is the set of
// nodes whose cmand fences failed nodes. See fence_tool(8).
//
// When invoked as fence_node, fence_check or group_tool, it acts as that program (node.go, check.go,
// group.go).
//
// Lists go to stdout, and errors to stderr as `fence_tool: ...`. As in RHCS, the results of fence_node
// also go to stderr.
//
// RHCS_COMPAT selects the RHEL release whose behavior is emulated.
//
// The exit status is 0 on success, and also if the timeout of -w expires. It is 1 on failure, and 2 if
// fence_node finds no device to run.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

var version = "unknown" // set by the linker

// The options of each program, in getopt(3) notation.
const (
	toolLetters  = "nt:q:m:w:Vh"
	nodeLetters  = "USe:m:vhV"
	checkLetters = "hVdvef"
	groupLetters = "nvahV"
)

var checkLong = []string{"all", "json", "prove"}

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdout: getopt.Checked(stdout), stderr: stderr, client: wire.New(""), second: time.Second, now: time.Now, log: "/var/log/cluster/fence_check.log",
		old: cluster.ReleaseOf(os.Getenv("RHCS_COMPAT")) == cluster.Release2}
	return getopt.Run(helpFor(filepath.Base(args[0])), args, c.stdout, stderr, c.run)
}

// command is one run of fence_tool, fence_node, fence_check or group_tool.
type command struct {
	argv0          string // the program's name as it was invoked
	name           string // the base name of argv0
	stdout, stderr io.Writer
	client         *wire.Client
	second         time.Duration // the unit of all waits; tests shorten it
	now            func() time.Time
	log            string // path of fence_check's log file
	old            bool   // emulate RHCS 2.x
}

// run dispatches on the name under which the program was invoked.
func (c *command) run(ctx context.Context, args []string) int {
	c.argv0, c.name = args[0], filepath.Base(args[0])
	switch c.name {
	case "fence_node":
		return c.node(ctx, args[1:])
	case "fence_check":
		return c.check(ctx, args[1:])
	case "group_tool":
		return c.group(ctx, args[1:])
	}
	return c.tool(ctx, args[1:])
}

// options is the parsed command line.
type options struct {
	operands []string
	args     map[byte]string // maps an option letter to its last argument
	times    map[byte]int    // how often each option was given
	long     map[string]bool
}

func (l options) has(letter byte) bool { return l.times[letter] > 0 }

// seconds returns an option's integer argument, or the given default if the option is absent. For a timeout,
// -1 means no limit.
func (l options) seconds(letter byte, otherwise int) int {
	if n, err := strconv.Atoi(l.args[letter]); err == nil {
		return n
	}
	return otherwise
}

// parse parses a command line. `numbers` lists the letters of the options that take an integer. After an
// invalid option, -h or -V, `ok` is false and the program must exit with the returned status.
func (c *command) parse(args []string, letters, numbers, usage string, long ...string) (l options, status int, ok bool) {
	l = options{args: map[byte]string{}, times: map[byte]int{}, long: map[string]bool{}}
	for opt, err := range getopt.Parse(args, letters, long...) {
		if err != nil {
			fmt.Fprintf(c.stderr, "%s: %v\n", c.argv0, err)
		}
		switch {
		case err != nil, opt.Letter == '?':
			fmt.Fprintln(c.stderr, "Please use '-h' for usage.")
			return l, 1, false
		case opt.Long != "":
			l.long[opt.Long] = true
			continue
		case opt.Letter == 0:
			l.operands = append(l.operands, opt.Arg)
			continue
		case opt.Letter == 'h':
			fmt.Fprint(c.stdout, usage)
			return l, 0, false
		case opt.Letter == 'V':
			fmt.Fprintf(c.stdout, "%s %s\n", c.name, version)
			return l, 0, false
		case strings.IndexByte(numbers, opt.Letter) >= 0:
			if _, err := strconv.Atoi(opt.Arg); err != nil {
				return l, c.die("argument to %c (%s) is not an integer", opt.Letter, opt.Arg), false
			}
		}
		l.args[opt.Letter] = opt.Arg
		l.times[opt.Letter]++
	}
	return l, 0, true
}

// die prints an error message and returns exit status 1.
func (c *command) die(format string, args ...any) int {
	c.report(format, args...)
	return 1
}

// report prints a message on stderr, prefixed with the program's name.
func (c *command) report(format string, args ...any) {
	fmt.Fprintf(c.stderr, "%s: %s\n", c.name, fmt.Sprintf(format, args...))
}
