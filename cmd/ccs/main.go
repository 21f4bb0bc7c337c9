// Ccs shows and edits cluster.conf, in a file or on a host, and distributes it to all nodes. It replaces
// the ccs command of RHEL 6; see ccs(8). When invoked as ccs_sync, it acts as that program (ccssync.go).
//
// As in RHCS, all output goes to stdout, including error messages. Only messages that RHCS did not have
// go to stderr, such as the reasons for a refused update and the warnings about a configuration that is
// being activated.
//
// The exit status is 0 on success, 1 if the request was refused or failed, and 2 for a usage error.
package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/sys/getopt"
)

//go:embed usage.txt
var usage string

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	home, _ := os.UserHomeDir() // only -b needs the home directory
	c := &command{stdin: os.Stdin, terminal: getopt.IsTerminal(stderr), typed: getopt.Typed(stderr), scripted: !getopt.Attended(stderr), stdout: getopt.Checked(stdout), stderr: stderr, home: home, fence: &fence.Fencer{}, agents: resource.AgentDir, runDir: filepath.Dir(wire.Socket)}
	c.host = c.connect
	if filepath.Base(args[0]) == syncHelp.Name {
		return getopt.Run(&syncHelp, args, c.stdout, stderr, func(ctx context.Context, args []string) int { return c.runSync(ctx, args[1:]) })
	}
	return getopt.Run(nil, args, c.stdout, stderr, func(ctx context.Context, args []string) int { return c.run(ctx, args[1:]) })
}

// command is one run of ccs.
type command struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	terminal       bool // stderr is a terminal
	scripted       bool // a script runs the command, even if on a terminal
	typed          bool // a person has typed the command at a shell
	home           string
	finalWarnings  []string // for the end of --setup and --joinnode
	host           func(ctx context.Context, name string) (host, error)
	q              request
	was            []byte                 // the -f file as last read; nil if it was not read since the last write
	hosts          map[string]reached     // connection results by host name
	lastRead       string                 // SHA-256 of the cluster.conf that was read last
	base           string                 // see conf.Marker.Base; empty unless the host's own cluster.conf is edited
	seen           atomic.Pointer[[]byte] // the cluster.conf last read from a host or its cmand; see linkNames
	warned         bool
	activated      bool // a running cluster has activated a configuration
	added          addition
	fence          *fence.Fencer
	agents         string // directory of the resource agents
	runDir         string // cmand's runtime directory, the same on every node
}

// refusal is an error that makes the command print a message (words) on stdout and exit with the given
// status.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string { return r.text }

// refuse returns a refusal with exit status 1, the most common one.
func refuse(format string, args ...any) error {
	return &refusal{1, fmt.Sprintf(format, args...) + "\n"}
}

// misused is the error that makes the command print the usage message and exit with status 2.
var misused = &refusal{2, usage}

// run performs the requested actions in the order of the actions table. Each action reads and writes the
// configuration separately.
func (c *command) run(ctx context.Context, args []string) int {
	if len(args) == 1 && args[0] == examineOption {
		return c.exit(examineThisHost(ctx, c.stdin, c.stdout))
	}
	if len(args) == 2 && args[0] == agentOption {
		return c.runAgent(ctx, args[1])
	}
	err := c.read(args)
	if err == nil {
		err = c.q.checkNewer()
	}
	if err == nil {
		err = c.noteIgnored()
	}
	for _, a := range actions {
		switch {
		case err != nil || !c.q.has(a.name):
		case a.name == "rmsubservice" && c.q.misuses(a.name):
			// For this action, RHCS exits with 1 instead of 2 after a usage error.
			err = &refusal{1, usage}
		case c.q.misuses(a.name):
			err = misused
		default:
			if !a.onlyPrints() && !c.q.has("dry-run") {
				getopt.Changing(c.stdout)
			}
			err = a.do(c, ctx, c.q.asked[a.name])
		}
	}
	if err == nil {
		c.reportAdded(ctx) // only now, because an action holds the lock on cluster.conf
	}
	return c.exit(err)
}

// exit prints an error, and returns the exit status for it.
func (c *command) exit(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		io.WriteString(c.stdout, r.text)
		if r.text == usage && r.status != 0 {
			c.hint("The command line is invalid. ccs --help also lists the options that RHCS lacks.")
		}
		return r.status
	}
	if err != nil {
		fmt.Fprintf(c.stderr, "ccs: %v\n", err)
		return 1
	}
	return 0
}

// println prints one line.
func (c *command) println(format string, args ...any) { fmt.Fprintf(c.stdout, format+"\n", args...) }

// warn prints a warning on standard error.
func (c *command) warn(format string, args ...any) {
	c.warned = true
	fmt.Fprintf(c.stderr, "warning: "+format+"\n", args...)
}
