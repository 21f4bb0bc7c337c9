package corosync

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// join creates the sequencer and joins the process group.
func (c *Corosync) join(ctx context.Context) error {
	c.seq = &sequencer{
		local:     process{c.lib.local, uint32(os.Getpid())},
		out:       c.deliver,
		multicast: func(v quorumState) { c.quorumStates.put(localVerdict{quorumState: v}) },
		announce:  c.announce,
		sent:      c.sent,
	}
	// Subscribe to quorum notifications first: the quorum state of the current membership must be
	// available when the process group reports that membership.
	err := retry(ctx, c.lib.track, retryable)
	if err == nil {
		err = retry(ctx, c.lib.join, retryable)
	}
	if err != nil {
		return fmt.Errorf("cannot join the corosync process group: %w", err)
	}
	return nil
}

func (c *Corosync) deliver(d cluster.Delivery) {
	c.queue.put(d)
	if d.View != nil {
		wait.Wake(c.newView)
	}
}

// serve starts the background goroutines. They exit when corosync is lost or c.stop is called.
func (c *Corosync) serve() error {
	wakeR, wakeW, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("cannot wait for corosync: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = func() {
		cancel()
		wakeW.Close() // this wakes Corosync.dispatch, which polls the read end
		c.wg.Wait()
		wakeR.Close()
		closed := make(chan struct{})
		go func() { defer close(closed); c.lib.close() }()
		select {
		case <-closed:
		case <-time.After(time.Second): // a hung corosync never responds
		}
	}
	c.wg.Go(func() {
		c.err = c.dispatch(int32(wakeR.Fd()))
		close(c.ended)
		c.queue.end()
		c.quorumStates.end()
	})
	c.wg.Go(func() { c.queue.run(ctx.Done()) })
	c.wg.Go(func() { c.quorumStates.run(ctx.Done()) })
	c.wg.Go(func() { c.retryReloads(ctx) })
	go c.watchSilence(ctx) // c.stop does not wait for this goroutine, which blocks while corosync hangs
	go c.saveRingIDs(ctx)  // c.stop does not wait for this goroutine, which blocks while the disk hangs
	c.wg.Go(func() { c.multicastVerdicts(ctx) })
	return nil
}

// dispatch passes corosync's events to the sequencer. It returns nil when the wake pipe is closed, and a
// *LostError when corosync is lost.
func (c *Corosync) dispatch(wake int32) error {
	const wanted = unix.POLLIN
	fds := []unix.PollFd{
		{Fd: int32(c.lib.fds[0]), Events: wanted},
		{Fd: int32(c.lib.fds[1]), Events: wanted},
		{Fd: wake, Events: wanted},
	}
	for {
		timeout, limit := -1, time.Duration(0)
		if c.seq.waiting() {
			// qdiskd holds a new membership back while its disk is stalled.
			limit = c.quorumTimeout() + c.ringConfig().Device.Stall
			timeout = int(limit.Milliseconds())
		}
		n, err := unix.Poll(fds, timeout)
		switch {
		case err == unix.EINTR:
			continue
		case err != nil:
			return &LostError{fmt.Sprintf("cannot wait for corosync: %v", err)}
		case n == 0:
			return &LostError{fmt.Sprintf("corosync did not report the quorum state of the new membership within %v", limit)}
		case fds[2].Revents != 0:
			return nil
		}
		err = c.lib.dispatch()
		if (fds[0].Revents|fds[1].Revents)&^wanted != 0 || err != nil {
			return &LostError{"corosync exited: " + cmp.Or(c.child.Outcome(), "it closed the connection")}
		}
	}
}

// quorumTimeout returns how long to wait for the quorum state of a new membership. It allows for the recovery
// from a failed link, which delays that state even on healthy nodes.
func (c *Corosync) quorumTimeout() time.Duration { return c.ringConfig().timeouts().LinkRecovery }

// departed closes c.left if ev reports this process's own clean departure.
func (c *Corosync) departed(ev groupChange) {
	for _, d := range ev.left {
		if d.process == c.seq.local && d.reason == cluster.LeftCleanly {
			close(c.left)
		}
	}
}
