package main

import (
	"context"
	"fmt"

	"fangnetz/internal/host/dlm"
)

const groupUsage = `Usage:

group_tool [ls|dump] [options]

  ls                 show the fence domain and the DLM lockspaces
  dump [fence]       show the fencing history
  -n                 ls: list all nodes and how each was last fenced
  -h                 print this help
  -V                 print the version
`

// group implements group_tool (docs/dev/rhcs/cman.md, "cman_tool services").
func (c *command) group(ctx context.Context, args []string) int {
	l, status, ok := c.parse(args, groupLetters, "", groupUsage)
	if !ok {
		return status
	}
	operation := "ls"
	for i, word := range l.operands {
		switch {
		case i == 0 && (word == "ls" || word == "dump"):
			operation = word
		case i == 1 && operation == "dump" && word == "fence":
		case i > 0 && operation == "ls":
			// "ls" accepts the level and name of a group as operands, and ignores them.
		default:
			return c.die("unknown option %s\n", word)
		}
	}
	switch {
	case operation == "dump":
		return c.dump(ctx)
	case !c.old:
		c.ls(ctx, l.has('n')) // command.ls prints nothing if cmand is not running
		if st, err := c.client.Status(ctx); err == nil {
			fmt.Fprint(c.stdout, dlm.List(ctx, st))
		}
		return 0
	}
	st, err := c.client.Status(ctx)
	if err != nil {
		fmt.Fprintln(c.stderr, "Unable to connect to groupd.  Is it running?")
		return 1
	}
	fmt.Fprint(c.stdout, dlm.GroupTable(st.FenceDomain(), dlm.List(ctx, st)))
	return 0
}
