package main

import (
	"context"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// maintenance turns maintenance mode on or off, and waits until all members have confirmed.
func (c *command) maintenance(ctx context.Context, q options) (status int) {
	if q.target != nil || q.byDomain {
		fmt.Fprintln(c.stderr, "Cannot use '--maintenance' with '-m', '-n' or '-F'; use '--drain' for a single node")
		return 1
	}
	st, ok := c.manager(ctx, true)
	if !ok {
		return 1
	}
	text := "Turning maintenance mode on..."
	if q.verb == cluster.MaintenanceOff {
		text = "Turning maintenance mode off..."
	}
	defer func() {
		if cost := st.MaintenanceCost(); status == 0 && q.verb == cluster.MaintenanceOn && cost != "" {
			fmt.Fprintln(c.stderr, "Warning:", cost)
		}
	}()
	a := wire.Action{Verb: q.verb, DryRun: q.dryRun, Force: q.force}
	if q.dryRun {
		return c.try(ctx, a, cluster.Status{}, text)
	}
	fmt.Fprint(c.stdout, text)
	answer, err := c.acrossRestarts(ctx, func() (wire.Answer, error) { return c.client.Act(ctx, a) }, func(st cluster.Status) bool {
		on := st.Manager.Maintenance == cluster.EnteringMaintenance || st.Manager.Maintenance == cluster.InMaintenance
		return on == (q.verb == cluster.MaintenanceOn)
	})
	if err != nil {
		return c.noAnswer(err)
	}
	fmt.Fprintln(c.stdout, c.compat.release.Message(answer.Result))
	if answer.Problem != "" {
		fmt.Fprintln(c.stderr, answer.Problem)
	}
	return answer.Result.ExitStatus()
}
