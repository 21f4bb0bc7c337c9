package main

import (
	"cmp"
	"context"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// rebalance evens out memory use across the nodes, and prints a line for each VM that has moved.
func (c *command) rebalance(ctx context.Context, q options) int {
	if q.target != nil || q.byDomain {
		fmt.Fprintln(c.stderr, "Cannot use '--rebalance' with '-m', '-n' or '-F'")
		return 1
	}
	if _, ok := c.manager(ctx, true); !ok {
		return 1
	}
	st, err := c.status(ctx)
	if err != nil {
		return c.noAnswer(err)
	}
	a := wire.Action{Verb: cluster.Rebalance, DryRun: q.dryRun}
	if q.dryRun {
		return c.try(ctx, a, st, "Rebalancing...")
	}
	fmt.Fprintln(c.stdout, "Rebalancing...")
	owners := map[string]cluster.NodeID{}
	showMoves := func(now cluster.Status) {
		for _, s := range now.Services {
			if from := owners[s.Name]; from != 0 && s.Owner != 0 && s.Owner != from {
				fmt.Fprintf(c.stdout, "%s moved from %s to %s\n", s.Name, memberName(now, from), memberName(now, s.Owner))
			}
			owners[s.Name] = s.Owner
		}
	}
	showMoves(st)
	// If the event stream fails, the moves are shown only at the end.
	stop := c.watch(ctx, func(ev wire.Event) { showMoves(ev.Status) })
	answer, err := c.client.Act(ctx, a)
	stop()
	if err != nil {
		return c.noAnswer(err)
	}
	if st, err := c.status(ctx); err == nil {
		showMoves(st)
	}
	fmt.Fprintf(c.stdout, "%s: %s\n", c.compat.release.Message(answer.Result), cmp.Or(answer.Problem, "nothing was moved"))
	return answer.Result.ExitStatus()
}
