package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/term"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// leave makes this node leave the cluster, after which cmand exits. cmand refuses while services run on
// this node, unless force is given. With force, the services are stopped here and started on other nodes.
//
// With -w, leave waits until cmand has exited. As in RHCS 3.x, -w also waits until no services run on this
// node: leave repeats a refused request instead of printing the refusal
// (docs/dev/rhcs/cman.md, "leave, kill, expected, votes, wait, version, debug").
func (c *command) leave(ctx context.Context, q options) int {
	if q.dryRun {
		return c.previewLeave(ctx)
	}
	f, isFile := c.stderr.(*os.File)
	onTerminal := isFile && term.IsTerminal(int(f.Fd()))
	if onTerminal && !q.all {
		c.warnOfLeave(ctx, q)
	}
	if q.has('w') {
		var cancel context.CancelFunc
		ctx, cancel = q.limit(ctx)
		defer cancel()
	}
	for asked := false; ; asked = true {
		err := c.client.LeaveCluster(ctx, wire.Leaving{Remove: q.remove, Force: q.force, All: q.all})
		switch {
		case err == nil || asked && absent(err):
			return c.left(ctx, q)
		case ctx.Err() != nil:
			return c.late()
		case errors.Is(err, &wire.Refusal{Code: wire.Busy}) && q.has('w') && !c.compat.groups:
			if onTerminal && !asked {
				fmt.Fprintln(c.stderr, "Waiting until no service runs here. Move or stop the services, or use cman_tool leave force.")
			}
			wait.Sleep(ctx, pause)
			continue
		}
		if status, ok := c.unasked(err); ok {
			return status
		}
		return c.die("Error leaving cluster: %s", wire.SystemError(err))
	}
}

// previewLeave prints which services a leave would stop.
func (c *command) previewLeave(ctx context.Context) int {
	st, err := c.client.Status(ctx)
	if err != nil {
		return c.noAnswer()
	}
	if notice := st.LeaveNotice(st.Local); notice != "" {
		fmt.Fprintln(c.stdout, notice)
	}
	return 0
}

// warnOfLeave prints which services will stop when this node leaves. It prints nothing if cmand is going to
// refuse the request.
func (c *command) warnOfLeave(ctx context.Context, q options) {
	st, err := c.client.Status(ctx)
	busy := slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.Owner == st.Local })
	if notice := st.LeaveNotice(st.Local); err == nil && notice != "" && (q.force || !busy) {
		fmt.Fprintln(c.stderr, notice)
	}
}

// left waits until cmand has exited, if -w is given.
func (c *command) left(ctx context.Context, q options) int {
	for q.has('w') {
		_, err := c.client.Status(ctx)
		switch {
		case absent(err):
			return 0
		case ctx.Err() != nil:
			return c.late()
		}
		wait.Sleep(ctx, pause)
	}
	return 0
}

// pause is the interval between two polls of cmand.
const pause = 200 * time.Millisecond
