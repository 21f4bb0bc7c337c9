package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/api/wire"
)

// errReached ends the watch: what was waited for is there.
var errReached = errors.New("reached")

// wait waits until this node is a member, with -q until there is quorum, and
// with -t no longer than so many seconds: then the exit status is 2.
func (c *command) wait(ctx context.Context, q options) int {
	ctx, cancel := q.limit(ctx)
	defer cancel()
	return c.await(ctx, q)
}

// limit is -t: 0 and none are no limit.
func (q options) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	seconds, err := count(q.options['t'])
	switch {
	case !q.has('t') || err == nil && seconds <= 0:
		return context.WithCancel(ctx)
	case err != nil || seconds > longest:
		seconds = longest
	}
	return context.WithTimeout(ctx, time.Duration(seconds)*time.Second)
}

// longest is a time that a Duration holds, in seconds.
const longest = 1 << 31

// late says that -t is over.
func (c *command) late() int {
	fmt.Fprintln(c.stderr, "Timed-out waiting for cluster")
	return 2
}

// await is wait, as long as ctx lets it.
func (c *command) await(ctx context.Context, q options) int {
	err := c.client.Watch(ctx, func(ev wire.Event) error {
		if q.has('q') && ev.Status.Quorate || !q.has('q') && ev.Status.Member(ev.Status.Local).Online {
			return errReached
		}
		return nil
	})
	switch {
	case errors.Is(err, errReached):
		return 0
	case ctx.Err() != nil:
		return c.late()
	}
	return c.noAnswer()
}
