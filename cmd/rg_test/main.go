// Rg_test shows what the resource manager makes of cluster.conf: the agents'
// metadata, resources and trees, the order of operations, and what a new
// configuration stops and starts. It also runs agents by hand (rg_test(8);
// services, "rg_test").
//
// What was asked for goes to stdout, and so do the usage and all that is wrong
// with resources. Stderr says what is being done, why it failed, and what no XML
// reader takes.
//
// RHCS_COMPAT names the release of RHEL whose forms are shown (form.go).
//
// Exit status: 0 when it was done, and also when there is no such resource or
// the file cannot be read, but for delta; 255 when an agent failed to start or
// stop; 1, 2 or 6 when a check failed; 1 with the usage.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// agentDir is a variable so that tests do not see the agents of other packages.
var agentDir = resource.Folder

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdout: stdout, stderr: stderr, installed: agentDir, form: formOf(cluster.ReleaseOf(os.Getenv("RHCS_COMPAT")))}
	return getopt.Run(&help, args, stdout, stderr, func(ctx context.Context, args []string) int {
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		return c.run(ctx, args[1:])
	})
}

// command is one run of rg_test.
type command struct {
	stdout, stderr io.Writer
	installed      string // where agents are looked for when no folder is named
	folder         string // the one that was named; empty: none
	agents         resource.Agents
	form           form
}

const usage = `usage: rg_test [agent_path] <args..>

	test <configfile> [args..]
		start <type> <resource>
		status <type> <resource>
		stop <type> <resource>

` + deltaUsage + `	rules

`

const deltaUsage = `	delta <configfile1> <configfile2>

`

// run takes the folders of agents, of which the last counts, and the mode.
func (c *command) run(ctx context.Context, args []string) int {
	for ; len(args) > 0; args = args[1:] {
		mode, rest := args[0], args[1:]
		switch mode {
		case "rules":
			return c.rules(ctx)
		case "test", "noop":
			return c.test(ctx, rest, mode == "noop")
		case "delta":
			return c.delta(ctx, rest)
		}
		if info, err := os.Stat(mode); err != nil || !info.IsDir() {
			break
		}
		fmt.Fprintf(c.stderr, "Using %s as resource agent path\n", mode)
		c.folder = mode
	}
	io.WriteString(c.stdout, usage)
	return 1
}

// say tells on stderr what is being done.
func (c *command) say(format string, args ...any) { fmt.Fprintf(c.stderr, format+"\n", args...) }

// count says how many types are known.
func (c *command) count() { c.say("Loaded %d resource rules", len(c.agents)) }

// load reads the agents of the folder that was named, and no others. Without one
// they are those that are installed, and for all other types the metadata that
// we have ourselves. It reports whether that worked.
func (c *command) load(ctx context.Context) bool {
	agents, notes, err := resource.Installed(ctx, cmp.Or(c.folder, c.installed))
	if err != nil && (c.folder != "" || !os.IsNotExist(err)) {
		c.say("rg_test: cannot read agents: %v", err)
		return false
	}
	for _, n := range notes {
		to := c.stdout
		if n.Warning {
			to = c.stderr
		}
		fmt.Fprintln(to, n.Text)
	}
	if c.folder == "" {
		shipped, err := resource.Shipped(c.form.release)
		if err != nil {
			c.say("rg_test: cannot read agents: %v", err)
			return false
		}
		agents = agents.Over(shipped)
	}
	c.agents = agents
	return true
}
