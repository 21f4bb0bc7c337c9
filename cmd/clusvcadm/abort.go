package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// abortVerb represents --abort in options.verb. The abort has its own request type, because a wire.Action would
// have to wait for the migration to finish.
const abortVerb cluster.Verb = "abort"

const abortTimeout = 2 * time.Minute

// abort cancels a migration, waits until it has stopped, and prints where the VM runs.
func (c *command) abort(ctx context.Context, q options) int {
	if q.dryRun || q.byDomain || q.target != nil {
		fmt.Fprintln(c.stderr, "Cannot use '--abort' with '-m', '-n', '-F' or '--dry-run'")
		return 1
	}
	q.service = q.vm()
	ctx, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	st, err := c.status(ctx)
	if mv := st.Service(q.service).DiskMove; mv.Active() {
		return c.abortDiskMove(ctx, q.service, *mv)
	}
	fmt.Fprintf(c.stdout, "Aborting the migration of %s...", q.service)
	end := func(r cluster.Result, out io.Writer, format string, args ...any) int {
		fmt.Fprintln(c.stdout, r)
		fmt.Fprintf(out, format+"\n", args...)
		return r.ExitStatus()
	}
	source := st.Service(q.service).Owner
	if err == nil {
		err = c.client.AbortMigration(ctx, q.service)
	}
	if err == nil {
		st, err = c.awaitMigrationEnd(ctx, q.service)
	}
	refusal, refused := errors.AsType[*wire.Refusal](err)
	switch s := st.Service(q.service); {
	case refused:
		return end(cluster.Failure, c.stderr, "%s", refusal.Message)
	case err != nil:
		return c.noAnswer(err)
	case s.State != cluster.Started:
		return end(cluster.Failure, c.stderr, "%s is %s; see clustat --history", s.Name, s.State)
	case s.Owner != source:
		return end(cluster.Failure, c.stderr, "%s has already moved to %s", s.Name, memberName(st, s.Owner))
	}
	return end(cluster.Success, c.stdout, "%s is still running on %s", q.service, memberName(st, source))
}

func (c *command) awaitMigrationEnd(ctx context.Context, service string) (st cluster.Status, err error) {
	ended := errors.New("the migration has ended")
	err = c.client.Watch(ctx, func(ev wire.Event) error {
		if st = ev.Status; slices.ContainsFunc(ev.Migrations, func(m cluster.Migration) bool { return m.Service == service }) {
			return nil
		}
		return ended
	})
	if errors.Is(err, ended) {
		err = nil
	}
	return st, err
}
