package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"fangnetz/internal/api/wire"
)

// expected sets the expected votes of the whole cluster. Without -e it requests 0, which cmand refuses
// (docs/dev/rhcs/cman.md, "Quorum arithmetic").
func (c *command) expected(ctx context.Context, q options) int {
	n, err := 0, error(nil)
	if q.has('e') {
		n, err = count(q.options['e'])
	}
	if err == nil {
		err = c.client.SetExpected(ctx, n)
	}
	if status, ok := c.unasked(err); ok {
		return status
	}
	if err != nil {
		return c.die("can't set expected votes: %s", wire.SystemError(err))
	}
	return 0
}

// votes sets the votes of the node named with -n, or else of this node.
func (c *command) votes(ctx context.Context, q options) int {
	name := ""
	if len(q.names) > 0 {
		name = q.names[len(q.names)-1]
	}
	n, err := 0, error(syscall.EINVAL) // EINVAL is reported if -v is missing
	if q.has('v') {
		n, err = count(q.options['v'])
	}
	if err == nil {
		err = c.client.SetVotes(ctx, name, n)
	}
	if status, ok := c.unasked(err); ok {
		return status
	}
	switch {
	case errors.Is(err, &wire.Refusal{Code: wire.UnknownNode}):
		return c.die("Can't set votes for node %s : %s\n", name, wire.SystemError(syscall.ENOENT))
	case err != nil:
		return c.die("can't set votes: %s", wire.SystemError(err))
	}
	return 0
}

// kill evicts the named nodes from the cluster, one at a time. A refusal for one node is printed, but
// does not affect the exit status (docs/dev/rhcs/cman.md, "leave, kill, expected, votes, wait, version, debug").
func (c *command) kill(ctx context.Context, q options) int {
	if len(q.names) == 0 {
		return c.die("No node name specified\n")
	}
	for _, name := range q.names {
		err := c.client.KillNode(ctx, name)
		if status, ok := c.unasked(err); ok {
			return status
		}
		switch {
		case errors.Is(err, &wire.Refusal{Code: wire.UnknownNode}):
			fmt.Fprintf(c.stderr, "Can't kill node %s : %s\n", name, wire.SystemError(syscall.ENOENT))
		case err != nil:
			fmt.Fprintf(c.stderr, "kill node failed: %s\n", wire.SystemError(err))
		}
	}
	return 0
}
