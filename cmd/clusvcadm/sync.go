package main

import (
	"context"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// syncVerb represents --sync in options.verb. It has its own request type and is not sent as a wire.Action.
const syncVerb cluster.Verb = "sync"

// sync waits until all members have stored the current record of a VM: its definition, disk chain and TPM
// state. The cause of a failure goes to stderr even if that is not a terminal, because backup scripts log it.
func (c *command) sync(ctx context.Context, q options) int {
	if q.dryRun || q.byDomain || q.target != nil {
		fmt.Fprintln(c.stderr, "Cannot use '--sync' with '-m', '-n', '-F' or '--dry-run'")
		return 1
	}
	q.service = q.vm()
	fmt.Fprintf(c.stdout, "Synchronizing %s...", q.service)
	answer, err := c.acrossRestarts(ctx, func() (wire.Answer, error) { return c.client.SyncRecord(ctx, q.service) },
		func(cluster.Status) bool { return true })
	if err != nil {
		return c.noAnswer(err)
	}
	fmt.Fprintln(c.stdout, answer.Result)
	if answer.Problem != "" {
		fmt.Fprintln(c.stderr, answer.Problem)
	}
	return answer.Result.ExitStatus()
}
