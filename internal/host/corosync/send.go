package corosync

import (
	"context"
	"fmt"
)

// Send multicasts data to all members, this one included, after what it sent
// before. It returns when corosync has taken the message; one of several
// parts it accompanies until it is delivered here, and sends it again when a
// View cuts it. After an error it is unknown whether the message arrives.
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

// outcome is what became of a message of several parts: delivered, or cut by
// a View and to be sent again.
type outcome struct{ done bool }

// trackMessage makes room for the outcome of a new message of several parts.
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

// sent is called by the sequencer. A message has at most one outcome for each
// time it is sent, so there is room.
func (c *Corosync) sent(number uint64, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.outcome != nil && c.number == number {
		c.outcome <- outcome{done}
	}
}

// attempt sends all parts and waits for the outcome; false means again.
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
