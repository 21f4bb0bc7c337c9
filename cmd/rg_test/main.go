// Rg_test shows how the resource manager interprets cluster.conf: the agents' metadata, the resources
// and their trees, the order of operations, and what a new configuration stops and starts. It can also
// run agents manually (rg_test(8); docs/dev/rhcs/services.md, "rg_test").
//
// The requested output, the usage message and errors in resources go to stdout. Progress messages, the
// causes of failures and XML syntax errors go to stderr.
//
// RHCS_COMPAT selects the RHEL release whose output is emulated (compat.go).
//
// The exit status is 0 on success. It is also 0 if the resource does not exist or, except in delta mode, if
// the file cannot be read. It is 255 if an agent failed to start or stop a resource. A failed status check
// gives 1, 2 or 6, and a usage error gives 1.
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

// agentDir is the default directory of the resource agents. It is a variable so that tests can ignore the
// agents that are installed on the host.
var agentDir = resource.AgentDir

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdout: getopt.Checked(stdout), stderr: stderr, installed: agentDir, compat: compatOf(cluster.ReleaseOf(os.Getenv("RHCS_COMPAT")))}
	return getopt.Run(&help, args, c.stdout, stderr, func(ctx context.Context, args []string) int {
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		return c.run(ctx, args[1:])
	})
}

// command is one run of rg_test.
type command struct {
	stdout, stderr io.Writer
	installed      string // the default agent directory
	agentDir       string // the agent directory from the command line; empty if there is none
	agents         resource.Agents
	compat         compatMode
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

// run parses the arguments, which are any number of agent directories followed by a mode (rules, test, noop
// or delta), and runs that mode. Only the last directory is used.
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
		c.agentDir = mode
	}
	io.WriteString(c.stdout, usage)
	return 1
}

// progress prints a progress message on stderr.
func (c *command) progress(format string, args ...any) { fmt.Fprintf(c.stderr, format+"\n", args...) }

// count prints the number of loaded resource types.
func (c *command) count() { c.progress("Loaded %d resource rules", len(c.agents)) }

// load reads the agents and reports whether that succeeded. If a directory was given, it uses only the
// agents in it. Otherwise it uses the installed agents, and the built-in metadata for all other types.
func (c *command) load(ctx context.Context) bool {
	agents, notes, err := resource.Installed(ctx, cmp.Or(c.agentDir, c.installed))
	if err != nil && (c.agentDir != "" || !os.IsNotExist(err)) {
		c.progress("rg_test: cannot read agents: %v", err)
		return false
	}
	for _, n := range notes {
		to := c.stdout
		if n.Warning {
			to = c.stderr
		}
		fmt.Fprintln(to, n.Text)
	}
	if c.agentDir == "" {
		shipped, err := resource.Shipped(c.compat.release)
		if err != nil {
			c.progress("rg_test: cannot read agents: %v", err)
			return false
		}
		agents = agents.Over(shipped)
	}
	c.agents = agents
	return true
}
