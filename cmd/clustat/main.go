// Clustat shows the members and services of the cluster (clustat(8)).
//
// All that was asked for goes to stdout, and so do a refusal of the resource
// manager and the usage. To stderr go complaints about options, as
// `clustat: ...`, `Could not connect to CMAN: ...`, and a warning for each service
// that runs on several nodes at once.
//
// RHCS_COMPAT names the release of RHEL whose forms are shown (form.go).
//
// Exit status: 0, also after a wrong option; 1 when cmand cannot be asked, for
// -Q when inquorate, for -m when the member is offline; with -s the number of a
// state in which the service does not run; 255 when there is no such member or
// service.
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

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

var version = "unknown" // set by the linker

const letters = "fIls:m:i:xvQh?" // getopt(3)

// long are the options that the original did not have.
var long = []string{"json", "watch", "history::", "snmp"}

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdin: os.Stdin, stdout: stdout, stderr: stderr, now: time.Now, version: version,
		form: formFor(os.Getenv("RHCS_COMPAT")), root: os.Geteuid() == 0, patience: 10 * time.Second}
	return getopt.Run(&help, args, stdout, stderr, c.run)
}

// command is one run of clustat.
type command struct {
	stdin          io.Reader // of snmpd
	stdout, stderr io.Writer
	now            func() time.Time
	version        string
	form           form
	root           bool          // the configuration is shown to root only
	patience       time.Duration // how long cmand may take to answer
}

// invocation is what the options ask for.
type invocation struct {
	typed string // the service name as given

	options
	query       byte // the last one of -v, -I, -Q
	interval    time.Duration
	operand     string // the first one
	watch, past bool
	snmp        bool
	ended       bool // there is nothing more to do
	exit        int  // then
}

// run parses the options and does what they ask for; args begin with the
// program's name.
func (c *command) run(ctx context.Context, args []string) int {
	in := c.parse(args)
	if in.ended {
		return in.exit
	}
	words := fmt.Sprintf("%s version %s\n", filepath.Base(args[0]), c.version)
	if in.query == 'v' && !c.form.asksForVersion {
		io.WriteString(c.stdout, words)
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
		io.WriteString(c.stdout, words)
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
	switch {
	case in.past:
		if in.service != nil {
			in.service = historyName(st, in.typed)
		} else if in.operand != "" {
			in.service = historyName(st, in.operand)
		}
		return c.history(st, in.options)
	case in.watch:
		return c.watch(ctx, in.options)
	}
	return c.show(st, in.options, in.interval)
}

// parse reads the options in their order; the original ends at some of them.
func (c *command) parse(args []string) invocation {
	in := invocation{options: options{form: c.form, user: !c.root}}
	end := func(exit int) invocation {
		in.ended, in.exit = true, exit
		return in
	}
	for opt, err := range getopt.Parse(args[1:], letters, long...) {
		if err != nil {
			fmt.Fprintf(c.stderr, "%s: %v\n", args[0], err)
			fmt.Fprintf(c.stdout, c.form.usage, filepath.Base(args[0]))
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
			fmt.Fprintf(c.stdout, c.form.usage, filepath.Base(args[0]))
			return end(0)
		}
	}
	return in
}

// fullName puts a type before a name that has none.
func fullName(name string) *string {
	if !strings.Contains(name, ":") {
		name = "service:" + name
	}
	return &name
}

// localID is the local node's id, all ones when it is not among the members.
func localID(st cluster.Status) uint32 {
	for _, m := range st.Members {
		if m.Local {
			return uint32(m.ID)
		}
	}
	return ^uint32(0)
}

// atoi reads the number at the beginning of a text as atoi(3) does; none is 0.
func atoi(text string) int {
	text = strings.TrimLeft(text, " \t\n\v\f\r")
	end := 0
	for end < len(text) && (text[end] >= '0' && text[end] <= '9' || end == 0 && strings.ContainsRune("+-", rune(text[0]))) {
		end++
	}
	n, _ := strconv.ParseInt(text[:end], 10, 32)
	return int(n)
}
