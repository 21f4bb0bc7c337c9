package main

import (
	"context"
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// progressInterval is the interval between progress messages while waiting, in seconds.
const progressInterval = 10

// join implements "fence_tool join". It only waits, because cmand joins the fence domain by itself. The
// options select what to wait for (docs/dev/rhcs/cman.md, "fence_tool").
func (c *command) join(ctx context.Context, l options) int {
	reached := func() (bool, bool) {
		_, err := c.client.Status(ctx)
		return err == nil, true
	}
	if in, _ := c.wait(ctx, l.seconds('t', 0), reached, func() { c.report("retrying cman connection") }); !in {
		return c.die("can't connect to cman")
	}
	for _, w := range []struct {
		letter       byte
		done         func(cluster.Status) bool
		during, late string
	}{
		{'q', func(st cluster.Status) bool { return st.Quorate }, "delaying for quorum", "continuing without quorum"},
		{'m', everybody, "delaying for members", "continuing without all members"},
		{'w', inDomain, "waiting for fenced to join the fence group.", "join not complete"},
	} {
		limit := l.seconds(w.letter, 0)
		if limit == 0 {
			continue
		}
		done, lost := c.wait(ctx, limit, func() (bool, bool) {
			st, err := c.client.Status(ctx)
			return err == nil && w.done(st), err == nil
		}, func() { c.report("%s", w.during) })
		switch {
		case lost:
			return c.die("lost cman connection")
		case !done:
			c.report("%s", w.late)
		}
	}
	return 0
}

// oldJoin implements "fence_tool join" of RHCS 2.x, which prints its progress messages on stdout.
func (c *command) oldJoin(ctx context.Context, l options) int {
	st, err := c.client.Status(ctx)
	if err != nil {
		return c.die("fenced not running")
	}
	limit := l.seconds('t', 300)
	if l.has('Q') && !st.Quorate {
		return c.die("the cluster is not quorate")
	}
	quorate, lost := c.wait(ctx, limit, func() (bool, bool) {
		st, err := c.client.Status(ctx)
		return st.Quorate, err == nil
	}, func() { fmt.Fprintf(c.stdout, "%s: waiting for cluster quorum\n", c.name) })
	switch {
	case lost:
		return c.die("can't communicate with fenced")
	case !quorate:
		fmt.Fprintf(c.stdout, "%s: Timed out waiting for cluster quorum to form.\n", c.name)
		return 1
	case !l.has('w'):
		return 0
	}
	done, lost := c.wait(ctx, limit, func() (bool, bool) {
		st, err := c.client.Status(ctx)
		return inDomain(st), err == nil
	}, func() { fmt.Fprintln(c.stdout, "Waiting for fenced to join the fence group.") })
	if lost || !done {
		fmt.Fprintln(c.stdout, "Error joining the fence group.")
		return 1
	}
	return 0
}

// everybody reports whether all nodes in cluster.conf are online.
func everybody(st cluster.Status) bool {
	missing := func(m cluster.Member) bool { return m.Configured && !m.Online && !m.QuorumDevice }
	return !slices.ContainsFunc(st.Members, missing)
}

// inDomain reports whether this node is a member of the fence domain.
func inDomain(st cluster.Status) bool { return st.FenceDomain().Members.Has(st.Local) }

// wait polls `ask` once a second until the condition is met (`done`), for up to `limit` seconds; -1 means no
// limit. Every progressInterval seconds, wait calls `report` to report progress. If a query fails (`asked` is false),
// wait returns at once with `lost` set to true.
func (c *command) wait(ctx context.Context, limit int, ask func() (done, asked bool), report func()) (done, lost bool) {
	for i := 0; ; i++ {
		done, asked := ask()
		switch {
		case done:
			return true, false
		case !asked:
			return false, true
		case limit >= 0 && i >= limit || ctx.Err() != nil:
			return false, false
		case i > 0 && i%progressInterval == 0:
			report()
		}
		wait.Sleep(ctx, c.second)
	}
}
