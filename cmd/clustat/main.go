// Clustat shows the members and services of the cluster. See clustat(8).
//
// The requested output, `... states unavailable: ...` and the usage message go to stdout. Option errors
// (`clustat: ...`), `Could not connect to CMAN: ...` and warnings go to stderr. An example of a warning is a
// service that is active on several nodes. If a person types the command, the alarm list replaces the warnings.
//
// RHCS_COMPAT selects the RHEL release whose output is emulated (compat.go).
//
// The exit status is normally 0, even after an invalid option. It is 1 if cmand cannot be reached, if -Q
// finds the cluster inquorate, or if -m finds the member offline. With -s, the exit status is the number of
// the service's state if the service is not running. It is 255 if the member or service does not exist.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

var version = "unknown" // set by the linker

const letters = "fIls:m:i:xvQh?" // short options in getopt(3) syntax

// long lists the long options, which RHCS did not have.
var long = []string{"json", "watch", "history::", "snmp", "check"}

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdin: os.Stdin, stdout: getopt.Checked(stdout), stderr: stderr, scripted: !getopt.Typed(stderr), now: time.Now, version: version,
		compat: compatFor(os.Getenv("RHCS_COMPAT")), root: os.Geteuid() == 0, timeout: 10 * time.Second}
	return getopt.Run(&help, args, c.stdout, stderr, c.run)
}

// command is one run of clustat.
type command struct {
	stdin          io.Reader // requests from snmpd
	stdout, stderr io.Writer
	now            func() time.Time
	version        string
	compat         compatMode
	root           bool          // the user is root; other users are not shown the configured node list
	timeout        time.Duration // timeout for requests to cmand
	scripted       bool          // no person has typed the command, so a program may parse even a terminal, as with ssh -t
}

// invocation is the parsed command line.
type invocation struct {
	typed string // the service name as given

	options
	query       byte // whichever of -v, -I and -Q came last
	interval    time.Duration
	operand     string // the first operand
	watch, past bool
	snmp        bool
	ended       bool // the command must exit after parsing, as for -h
	exit        int  // the exit status if ended is set
}

// run parses the options and executes the command. args[0] is the program's name.
func (c *command) run(ctx context.Context, args []string) int {
	if slices.Contains(args[1:], "--check") {
		if len(args) > 2 {
			return c.checkResult(checkUnknown, "--check takes no other argument", "")
		}
		return c.check(ctx)
	}
	in := c.parse(args)
	if in.ended {
		return in.exit
	}
	text := fmt.Sprintf("%s version %s\n", filepath.Base(args[0]), c.version)
	if in.query == 'v' && !c.compat.asksForVersion {
		io.WriteString(c.stdout, text)
		return 0
	}
	if in.snmp {
		return c.snmp(ctx)
	}
	st, err := c.ask()
	if err != nil {
		return c.noAnswer(err)
	}
	switch in.query {
	case 'v':
		io.WriteString(c.stdout, text)
		return 0
	case 'Q':
		if st.Quorate {
			return 0
		}
		return 1
	case 'I':
		fmt.Fprintf(c.stdout, "0x%08x\n", localID(st))
		return 0
	}
	if !in.past {
		c.hinting().resolveNames(st, &in)
	}
	switch {
	case in.past:
		if in.service != nil {
			in.service = new(st.FindService(in.typed))
		} else if in.operand != "" {
			in.service = new(st.FindService(in.operand))
		}
		return c.history(st, in.options)
	case in.watch:
		return c.watch(ctx, in.options)
	}
	return c.show(st, in.options, in.interval)
}

// parse processes the options in order. As in RHCS, some options make the command exit immediately.
func (c *command) parse(args []string) invocation {
	in := invocation{options: options{compat: c.compat, user: !c.root}}
	end := func(exit int) invocation {
		in.ended, in.exit = true, exit
		return in
	}
	for opt, err := range getopt.Parse(args[1:], letters, long...) {
		if err != nil {
			fmt.Fprintf(c.stderr, "%s: %v\n", args[0], err)
			fmt.Fprintf(c.stdout, c.compat.usage, filepath.Base(args[0]))
			getopt.Hint(c.stderr, "%s --help lists all options.", filepath.Base(args[0]))
			return end(0)
		}
		switch opt.Long {
		case "json":
			in.json = true
		case "snmp":
			in.snmp = true
		case "watch":
			in.watch = true
		case "history":
			in.past = true
			if opt.Arg != "" {
				in.service, in.typed = fullName(opt.Arg), opt.Arg
			}
		}
		switch opt.Letter {
		case 0:
			if in.operand == "" && opt.Long == "" {
				in.operand = opt.Arg
			}
		case 'v', 'I', 'Q':
			in.query = opt.Letter
		case 'i':
			in.interval = time.Duration(max(1, atoi(opt.Arg))) * time.Second
		case 'm':
			in.member = &opt.Arg
		case 's':
			in.service, in.typed = fullName(opt.Arg), opt.Arg
		case 'l':
			in.long = true
		case 'f':
			in.fast = true
		case 'x':
			if in.interval > 0 {
				fmt.Fprintln(c.stdout, "Error: Options '-i' and '-x' are mutually exclusive")
				return end(1)
			}
			in.xml = true
		case 'h', '?':
			fmt.Fprintf(c.stdout, c.compat.usage, filepath.Base(args[0]))
			return end(0)
		}
	}
	return in
}

// fullName adds the prefix "service:" to a name that has no type.
func fullName(name string) *string {
	if !strings.Contains(name, ":") {
		name = "service:" + name
	}
	return &name
}

// localID returns the local node's ID, or 0xffffffff if it is not among the members.
func localID(st cluster.Status) uint32 {
	for _, m := range st.Members {
		if m.Local {
			return uint32(m.ID)
		}
	}
	return ^uint32(0)
}

// atoi parses the number at the start of text as atoi(3) does. It returns 0 if there is none.
func atoi(text string) int {
	text = strings.TrimLeft(text, " \t\n\v\f\r")
	end := 0
	for end < len(text) && (text[end] >= '0' && text[end] <= '9' || end == 0 && strings.ContainsRune("+-", rune(text[0]))) {
		end++
	}
	n, _ := strconv.ParseInt(text[:end], 10, 32)
	return int(n)
}
