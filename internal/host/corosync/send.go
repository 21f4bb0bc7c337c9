package corosync

import (
	"context"
	"fmt"
)

// Send multicasts data to all members, including this node, in the order of the calls. It returns when
// corosync has accepted the message. For a message that must be split into several frames, it waits until
// the message is delivered locally, and resends it if a membership change interrupts it. After an error, the
// message may or may not be delivered.
func (c *Corosync) Send(ctx context.Context, data []byte) error {
	if err := tooBig(data); err != nil {
		return err
	}
	select {
	case c.sendLock <- struct{}{}:
		defer func() { <-c.sendLock }()
	case <-ctx.Done():
		return fmt.Errorf("cannot send to the cluster: %w", context.Cause(ctx))
	case <-c.ended:
		return c.closed()
	}
	whole := parts(data)
	if len(whole) == 1 {
		return c.multicast(ctx, header{kind: partFrame, count: 1}, whole[0])
	}
	number, result := c.trackMessage()
	defer c.untrackMessage()
	for {
		done, err := c.attempt(ctx, number, whole, result)
		if done || err != nil {
			return err
		}
	}
}

// outcome is the result of sending a multipart message. done is true if it was delivered, and false if a
// membership change interrupted it and it must be resent.
type outcome struct{ done bool }

// trackMessage assigns a number to a new multipart message and returns the channel for its outcome.
func (c *Corosync) trackMessage() (uint64, <-chan outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.number++
	c.outcome = make(chan outcome, 1)
	return c.number, c.outcome
}

func (c *Corosync) untrackMessage() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outcome = nil
}

// sent tells the waiting Send call whether its multipart message was delivered or interrupted. Each attempt
// has at most one outcome, so the buffered channel never blocks.
func (c *Corosync) sent(number uint64, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.outcome != nil && c.number == number {
		c.outcome <- outcome{done}
	}
}

// attempt sends all parts and waits for the outcome. It returns false and no error if the message must be
// resent.
func (c *Corosync) attempt(ctx context.Context, number uint64, whole [][]byte, result <-chan outcome) (bool, error) {
	for i, part := range whole {
		select {
		case r := <-result:
			return r.done, nil
		default:
		}
		h := header{kind: partFrame, index: uint32(i), count: uint32(len(whole)), number: number}
		if err := c.multicast(ctx, h, part); err != nil {
			return false, err
		}
	}
	select {
	case r := <-result:
		return r.done, nil
	case <-ctx.Done():
		return false, fmt.Errorf("cannot send to the cluster: %w", context.Cause(ctx))
	case <-c.ended:
		return false, c.closed()
	}
}

// multicast hands one frame to corosync, retrying as long as its queue is full.
func (c *Corosync) multicast(ctx context.Context, h header, body []byte) error {
	err := retry(ctx, func() error {
		select {
		case <-c.ended:
			return c.closed()
		default:
			return c.lib.send(h, body)
		}
	}, retryable)
	if err != nil {
		return fmt.Errorf("cannot send to the cluster: %w", err)
	}
	return nil
}
