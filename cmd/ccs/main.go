// Ccs shows and edits cluster.conf, in a file or on a host, and brings it to all
// nodes (ccs(8)): the command of RHEL 6. Called ccs_sync, it is that program (ccssync.go).
//
// All that it says goes to stdout, refusals too, as the original's did. To stderr
// goes only what the original had no words for: why an update is refused, and what
// there is to say about a configuration that is pushed.
//
// Exit status: 0 when it was done; 1 when it was refused or has failed; 2 for the
// usage of wrong options.
package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/sys/getopt"
)

//go:embed usage.txt
var usage string

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	home, _ := os.UserHomeDir() // without one, -b has nowhere to write to
	c := &command{stdout: stdout, stderr: stderr, home: home, fence: &fence.Fencer{}, agents: resource.Folder, runDir: filepath.Dir(wire.Socket)}
	c.host = c.connect
	if filepath.Base(args[0]) == syncHelp.Name {
		return getopt.Run(&syncHelp, args, stdout, stderr, func(ctx context.Context, args []string) int { return c.runSync(ctx, args[1:]) })
	}
	return getopt.Run(nil, args, stdout, stderr, func(ctx context.Context, args []string) int { return c.run(ctx, args[1:]) })
}

// command is one run of ccs.
type command struct {
	stdout, stderr io.Writer
	home           string
	host           func(ctx context.Context, name string) (host, error)
	q              request
	was            []byte             // what load has read of the file; nil: nothing since it was written
	hosts          map[string]reached // by name
	lastRead       string             // SHA-256 of the cluster.conf that was read last
	warned         bool
	fence          *fence.Fencer
	agents         string // folder of the resource agents
	runDir         string // cmand's, on every node
}

// refusal ends the command with words on stdout, and that exit status.
type refusal struct {
	status int
	words  string
}

func (r *refusal) Error() string { return r.words }

// refuse is a refusal with exit status 1, the most frequent one.
func refuse(format string, args ...any) error {
	return &refusal{1, fmt.Sprintf(format, args...) + "\n"}
}

// misused ends the command with the usage.
var misused = &refusal{2, usage}

// run does what the options ask for, in the order of actions, each of which reads
// and writes by itself.
func (c *command) run(ctx context.Context, args []string) int {
	err := c.read(args)
	for _, a := range actions {
		switch {
		case err != nil || !c.q.has(a.name):
		case a.name == "rmsubservice" && c.q.misuses(a.name): // its slip
			err = &refusal{1, usage}
		case c.q.misuses(a.name):
			err = misused
		default:
			err = a.do(c, ctx, c.q.asked[a.name])
		}
	}
	if r, ok := errors.AsType[*refusal](err); ok {
		io.WriteString(c.stdout, r.words)
		return r.status
	}
	if err != nil {
		fmt.Fprintf(c.stderr, "ccs: %v\n", err)
		return 1
	}
	return 0
}

// say prints one line.
func (c *command) say(format string, args ...any) { fmt.Fprintf(c.stdout, format+"\n", args...) }

// warn prints a warning on standard error.
func (c *command) warn(format string, args ...any) {
	c.warned = true
	fmt.Fprintf(c.stderr, "warning: "+format+"\n", args...)
}
