// Fence_tool shows the fence domain, that is the nodes whose cmand fences
// those that fail, and waits for this node to be in it (fence_tool(8)).
//
// Called fence_node, fence_check or group_tool, it is that program (node.go,
// check.go, group.go).
//
// Lists go to stdout, complaints to stderr, as `fence_tool: ...`; fence_node's
// results go to stderr too, as the original's did.
//
// RHCS_COMPAT names the release of RHEL whose forms are taken on.
//
// Exit status: 0 when it was done, and when a wait was given up that -w bounds;
// 1 when not; 2 when fence_node finds nothing to run.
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

var checkLong = []string{"all", "json"}

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdout: stdout, stderr: stderr, client: wire.New(""), second: time.Second, now: time.Now, log: "/var/log/cluster/fence_check.log",
		old: cluster.ReleaseOf(os.Getenv("RHCS_COMPAT")) == cluster.Release2}
	return getopt.Run(helpFor(filepath.Base(args[0])), args, stdout, stderr, c.run)
}

// command is one run of one of the programs.
type command struct {
	argv0          string // as it was typed
	name           string // without folders
	stdout, stderr io.Writer
	client         *wire.Client
	second         time.Duration // as long as all waiting goes by; a test has none to lose
	now            func() time.Time
	log            string // of fence_check
	old            bool   // the forms of 2.x
}

// run goes by the name that the program was called by.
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

// options is a command line that was read.
type options struct {
	words []string
	args  map[byte]string // the last argument of each letter
	times map[byte]int    // how often a letter was there
	long  map[string]bool
}

func (l options) has(letter byte) bool { return l.times[letter] > 0 }

// seconds is the argument of a letter that takes seconds, −1 being for ever.
func (l options) seconds(letter byte, otherwise int) int {
	if n, err := strconv.Atoi(l.args[letter]); err == nil {
		return n
	}
	return otherwise
}

// parse reads a command line. It reports false when that ends the program, with
// that exit status: wrong options, or -h and -V. numbers are the letters whose
// argument is one.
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
			l.words = append(l.words, opt.Arg)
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

// die says why it ends.
func (c *command) die(format string, args ...any) int {
	c.say(format, args...)
	return 1
}

// say says something under the program's name.
func (c *command) say(format string, args ...any) {
	fmt.Fprintf(c.stderr, "%s: %s\n", c.name, fmt.Sprintf(format, args...))
}
