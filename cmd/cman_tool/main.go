// Cman_tool shows and changes the cluster's membership and votes. It also makes this node join or leave,
// waits for quorum, and activates a new cluster.conf. See cman_tool(8).
//
// The requested output and the usage message go to stdout. Errors go to stderr as `cman_tool: ...`, with the
// program's name as it was invoked. As in RHCS, some errors are followed by an empty line.
//
// RHCS_COMPAT selects the RHEL release whose behavior is emulated (compat.go).
//
// The exit status is 0 on success, 1 on failure, and 2 if the timeout of -t expired.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

var version = "unknown" // set by the linker

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdout: getopt.Checked(stdout), stderr: stderr, client: wire.New(""), version: version, zone: time.Local,
		conf: "/etc/cluster/cluster.conf", starter: installed, compat: compatOf(cluster.ReleaseOf(os.Getenv("RHCS_COMPAT")))}
	return getopt.Run(&help, args, c.stdout, stderr, c.run)
}

// command is one run of cman_tool.
type command struct {
	name           string // the program's name as it was invoked
	stdout, stderr io.Writer
	client         *wire.Client
	version        string
	zone           *time.Location
	conf           string
	starter        starter
	compat         compatMode
}

// options is the parsed command line.
type options struct {
	operation string
	options   map[byte]string // maps an option letter to its last argument
	names     []string        // the arguments of -n
	remove    bool            // for leave: subtract this node's votes from the expected votes
	force     bool            // for leave: proceed even if services are running
	all       bool            // for leave: all members leave at once
	dryRun    bool            // for leave: only print which services would stop
}

func (q options) has(letter byte) bool {
	_, ok := q.options[letter]
	return ok
}

// The maximum number and length of -n arguments (docs/dev/rhcs/cman.md, "cman_tool: command line").
const (
	maxNames   = 10
	maxNameLen = 65
)

// run parses the options and the operation, which may come in any order, and performs the operation.
func (c *command) run(ctx context.Context, args []string) int {
	c.name = args[0]
	q := options{options: map[byte]string{}}
	var words []string
	for opt, err := range getopt.Parse(args[1:], c.compat.letters) {
		if err != nil {
			fmt.Fprintf(c.stderr, "%s: %v\n", c.name, err)
		}
		switch {
		case err != nil, opt.Letter == '?':
			fmt.Fprintln(c.stderr, "Please use '-h' for usage.")
			return 1
		case opt.Letter == 0:
			words = append(words, opt.Arg)
			continue
		case opt.Letter == 'V':
			fmt.Fprintf(c.stdout, "cman_tool %s\n", c.version)
			return 0
		}
		if problem := c.compat.check(opt, len(q.names)); problem != "" {
			return c.die("%s", problem)
		}
		if opt.Letter == 'n' {
			q.names = append(q.names, opt.Arg)
		}
		q.options[opt.Letter] = opt.Arg
	}
	for _, word := range words {
		switch {
		case slices.Contains(operations, word) && q.operation != "":
			return c.die("can't specify two operations")
		case slices.Contains(operations, word):
			q.operation = word
		case word == "remove":
			q.remove = true
		case word == "force":
			q.force = true
		case word == "all":
			q.all = true
		case word == "dry-run":
			q.dryRun = true
		default:
			return c.die("unknown option %s", word)
		}
	}
	switch {
	case q.has('h'):
		c.usage(q.operation)
		return 0
	case q.operation == "":
		return c.die("no operation specified")
	case (q.all || q.dryRun) && q.operation != "leave":
		return c.die("all and dry-run are options of leave")
	case q.all && (q.remove || q.dryRun):
		return c.die("all cannot be combined with remove or dry-run")
	case q.slip(getopt.Parse(args[1:], c.compat.letters)).Refused(c.stderr, c.name):
		return 1
	}
	if q.operation == "join" || q.operation == "leave" && !q.dryRun || q.has('r') && q.operation == "version" {
		getopt.Changing(c.stdout) // the other changes print nothing
	}
	return c.act(ctx, q)
}

// check returns an error message for an invalid option, or "" for a valid one
// (docs/dev/rhcs/cman.md, "Messages of cman_tool"). `names` is the number of earlier -n options.
func (f compatMode) check(opt getopt.Option, names int) string {
	switch letter := opt.Letter; {
	case letter == 'f' && f.fenced:
	case strings.IndexByte("fi", letter) >= 0:
		return fmt.Sprintf("unknown option: %c", letter)
	case strings.IndexByte("vepNt", letter) >= 0:
		return number(letter, opt.Arg)
	case letter == 'D' && opt.Arg != "" && !strings.ContainsRune("fwnFWN", rune(opt.Arg[0])):
		return "invalid option to -D, it should be 'force', 'warn' or 'none'\n"
	case letter == 'n' && names >= maxNames:
		return fmt.Sprintf("maximum of %d node names allowed", maxNames)
	case letter == 'n' && len(opt.Arg) > maxNameLen:
		return fmt.Sprintf("maximum node name length is %d", maxNameLen)
	}
	return ""
}

// act runs the requested subcommand and returns its exit status.
func (c *command) act(ctx context.Context, q options) int {
	switch q.operation {
	case "status":
		return c.status(ctx)
	case "nodes":
		return c.nodes(ctx, q)
	case "services":
		return c.services(ctx)
	case "version":
		if q.has('r') {
			return c.reload(ctx, q)
		}
		return c.showVersion(ctx)
	case "wait":
		return c.wait(ctx, q)
	case "join":
		return c.join(ctx, q)
	case "leave":
		return c.leave(ctx, q)
	case "expected":
		return c.expected(ctx, q)
	case "votes":
		return c.votes(ctx, q)
	case "kill":
		return c.kill(ctx, q)
	}
	return c.debug(ctx)
}

// debug always fails. In RHCS, it set a mask that selected the daemon's debug messages.
func (c *command) debug(ctx context.Context) int {
	if _, err := c.client.Status(ctx); err != nil {
		return c.noAnswer()
	}
	return c.die("debug is not supported because cmand always logs in full; see journalctl -u cmand")
}

// die prints an error message and returns exit status 1.
func (c *command) die(format string, args ...any) int {
	fmt.Fprintf(c.stderr, "%s: %s\n", c.name, fmt.Sprintf(format, args...))
	return 1
}

// noAnswer reports that cmand is unreachable and returns exit status 1.
func (c *command) noAnswer() int {
	return c.die("Cannot open connection to cman, is it running ?")
}

// unasked handles the errors that do not depend on the request: permission is denied, or cmand is not
// running. For those errors, unasked prints a message and returns the exit status and true
// (docs/dev/rhcs/cman.md, "Messages of cman_tool"). For any other error, unasked returns false.
func (c *command) unasked(err error) (int, bool) {
	switch {
	case errors.Is(err, &wire.Refusal{Code: wire.Denied}):
		return c.die("Cannot open connection to cman, permission denied."), true
	case absent(err):
		return c.noAnswer(), true
	}
	return 0, false
}

// absent reports whether err means that cmand is not running.
func absent(err error) bool {
	op, inNet := errors.AsType[*net.OpError](err)
	return inNet && op.Op == "dial" && !op.Timeout()
}

// count parses a numeric argument that compatMode.check has accepted.
func count(arg string) (int, error) {
	n, err := strconv.Atoi(strings.TrimLeft(arg, " \t\n\v\f\r"))
	if err != nil {
		return 0, syscall.EINVAL
	}
	return n, nil
}

// number returns an error message unless an option's argument is a non-negative integer.
func number(letter byte, arg string) string {
	digits := strings.TrimLeft(arg, " \t\n\v\f\r")
	negative := strings.HasPrefix(digits, "-")
	digits = strings.TrimPrefix(strings.TrimPrefix(digits, "-"), "+")
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return fmt.Sprintf("argument to %c (%s) is not an integer", letter, arg)
	}
	if negative && strings.Trim(digits, "0") != "" {
		return fmt.Sprintf("argument to %c cannot be negative", letter)
	}
	return ""
}
