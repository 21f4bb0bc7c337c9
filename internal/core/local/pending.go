package local

import (
	"fmt"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// pendingRequest is a request on its way to its answer.
type pendingRequest struct {
	event   rgmanager.Event
	sent    bool // it may be carried out from now on
	ordered bool // the managers have heard of it
}

// Request begins an administrator's request: event makes the event, for the id that
// the Reply will carry. It reports false when there is no manager to ask.
//
// A ring that is stuck delivers later, perhaps after minutes, what it was given. So
// an echo is sent first, and the event only when that has come back. Until then the
// request can be withdrawn.
func (c *Core) Request(now time.Time, event func(id string) rgmanager.Event) (id string, effects []Effect, ok bool) {
	if c.replica.Manager() == nil {
		return "", nil, false
	}
	c.begin(now)
	c.lastID++
	id = fmt.Sprintf("%s-%d", c.self.Boot, c.lastID)
	c.pending[id] = &pendingRequest{event: event(id)}
	c.send(replica.Message{Echo: id})
	return id, c.end(), true
}

// Withdraw takes back a request whose caller no longer waits. It reports false
// when that is too late: it may have been carried out, or will be.
func (c *Core) Withdraw(id string) bool {
	if c.HandedOn(id) {
		return false
	}
	delete(c.pending, id)
	return true
}

// HandedOn reports whether a request may be carried out, or has been: one that is
// answered, too, whose answer may be held back until the disk has something.
func (c *Core) HandedOn(id string) bool { return c.pending[id] == nil || c.pending[id].sent }

// markOrdered notes that a request of this node has its place in the order, or that
// its echo is back.
func (c *Core) markOrdered(data []byte) {
	msg, err := c.codec.Decode(data)
	if err != nil {
		return
	}
	if a := c.pending[msg.Echo]; a != nil && !a.sent {
		a.sent = true
		if !c.multicast(a.event) {
			c.refuse(msg.Echo)
		}
	}
	ev, _ := msg.Decoded()
	if a := c.pending[rgmanager.RequestID(ev)]; a != nil {
		a.ordered = true
	}
}

// refuse answers a request that a member of an earlier release does not know.
func (c *Core) refuse(id string) {
	c.execute(rgmanager.Reply{On: c.local, ID: id, Result: cluster.TryAgain, Problem: replica.ErrNotYet.Error()})
}
