package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/api/wire"
)

// errReached stops the watch when the awaited condition holds.
var errReached = errors.New("reached")

// wait waits until this node is a member or, with -q, until the cluster has quorum. If the timeout of -t
// expires first, the exit status is 2.
func (c *command) wait(ctx context.Context, q options) int {
	ctx, cancel := q.limit(ctx)
	defer cancel()
	return c.await(ctx, q)
}

// limit returns a context with the timeout of -t. There is no timeout if -t is 0 or missing.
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

// longest caps the timeout, in seconds, so that it fits into a time.Duration.
const longest = 1 << 31

// late reports that the timeout of -t has expired and returns exit status 2.
func (c *command) late() int {
	fmt.Fprintln(c.stderr, "Timed-out waiting for cluster")
	return 2
}

// await waits until this node is a member or, with -q, until the cluster has quorum. It gives up when ctx is
// done.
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
