package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"fangnetz/internal/api/wire"
)

const testUsage = `Usage: ccs_test <command>

Commands:
  connect [force] [block] [<name>]  Connect, and print a descriptor
  disconnect <descriptor>           Disconnect
  get <descriptor> <query>          Print a value of the running configuration

Options:
  -h                                Print this usage and exit
  -V                                Print version information and exit
`

// testDescriptor is the descriptor that connect prints. It has no meaning, because each command opens
// its own connection, as in RHCS 3.x.
const testDescriptor = 1

// test implements ccs_test, which old scripts use to query the configuration
// (docs/dev/rhcs/ccs_tool.md, "ccs_test").
func (c *command) test(ctx context.Context, argv0 string, args []string) int {
	switch {
	case slices.Contains(args, "-h"):
		io.WriteString(c.stdout, testUsage)
		return 0
	case slices.Contains(args, "-V"):
		fmt.Fprintf(c.stdout, "%s %s\n", argv0, version)
		return 0
	case len(args) == 0:
		io.WriteString(c.stderr, testUsage)
		return 1
	}
	word, args := args[0], args[1:]
	switch word {
	case "connect":
		return c.testConnect(ctx, args)
	case "disconnect":
		if len(args) < 1 {
			return c.fail(bare("Wrong number of arguments."))
		}
		if _, err := c.running(ctx); err != nil {
			return c.fail(bare("ccs_disconnect failed: unable to communicate with ccs"))
		}
		fmt.Fprintln(c.stdout, "Disconnect successful.")
		return 0
	case "get":
		if len(args) < 2 {
			return c.fail(bare("Wrong number of arguments."))
		}
		return c.testGet(ctx, args[1])
	}
	return c.fail(bare("Unknown command: " + word))
}

func (c *command) testConnect(ctx context.Context, args []string) int {
	force, block, name := false, false, ""
	for _, word := range args {
		switch word {
		case "force":
			force = true
		case "block":
			block = true
		default:
			name = word
		}
	}
	switch {
	case block && !force:
		return c.fail(bare(`Blocking can only be used with "force".`))
	case name != "" && !force:
		return c.fail(bare("A cluster name can only be specified when using 'force'."))
	}
	if force {
		fmt.Fprintln(c.stdout, "Force is set.")
	}
	if block {
		fmt.Fprintln(c.stdout, "Blocking is set.")
	}
	if name != "" {
		fmt.Fprintf(c.stdout, "Setting cluster name to %s\n", name)
	}
	if _, err := c.running(ctx); err != nil {
		return c.fail(bare("ccs_connect failed: " + wire.SystemError(err)))
	}
	fmt.Fprintf(c.stdout, "Connect successful.\n Connection descriptor = %d\n", testDescriptor)
	return 0
}

func (c *command) testGet(ctx context.Context, path string) int {
	root, err := c.running(ctx)
	if err != nil {
		return c.fail(bare("ccs_get failed: " + wire.SystemError(err)))
	}
	// Try the simple path syntax before full XPath, as RHCS 3.x did.
	value, err := selectLite(root, path)
	if err != nil {
		value, err = selectFull(root, path)
	}
	if _, ok := err.(*badPath); ok {
		err = errInvalid
	}
	if err != nil {
		return c.fail(bare("ccs_get failed: " + err.Error()))
	}
	fmt.Fprintf(c.stdout, "Get successful.\n Value = <%s>\n", value)
	return 0
}
