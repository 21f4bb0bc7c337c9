package local

import (
	"fmt"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// pendingRequest is a request that has not been answered yet.
type pendingRequest struct {
	event   rgmanager.Event
	sent    bool // the event was multicast, and can no longer be withdrawn
	ordered bool // corosync has delivered the event
}

// Request starts an administrator's request. The given callback builds the event for the ID that the Reply
// will carry. `ok` is false if this node has no copy of the cluster state yet.
//
// A stalled corosync delivers queued messages later, perhaps after minutes. Request therefore first
// multicasts only the request's ID (an echo), and the event only when the echo has been delivered. Until then
// the request can be withdrawn.
func (c *Core) Request(now time.Time, event func(id string) rgmanager.Event) (id string, effects []Effect, ok bool) {
	if c.replica.Manager() == nil {
		return "", nil, false
	}
	c.begin(now)
	c.lastID++
	id = fmt.Sprintf("%s-%d", c.self.RunID, c.lastID)
	if c.unsaved != nil { // both the event and an emitted reply would wait for the disk
		return id, []Effect{rgmanager.Reply{On: c.local, ID: id, Result: cluster.TryAgain, Problem: unsavedProblem}}, true
	}
	c.pending[id] = &pendingRequest{event: event(id)}
	c.send(replica.Message{Echo: id})
	return id, c.end(), true
}

// Withdraw cancels a request whose caller has stopped waiting. It returns false if the event was already
// multicast; the request may then have taken effect, or may still do so.
func (c *Core) Withdraw(id string) bool {
	if c.HandedOn(id) {
		return false
	}
	delete(c.pending, id)
	return true
}

// HandedOn reports whether the event of a request has been multicast. That includes an answered request,
// whose reply may still be waiting for a disk write.
func (c *Core) HandedOn(id string) bool { return c.pending[id] == nil || c.pending[id].sent }

// markOrdered processes a message that corosync has delivered back to this node. If it is the ID of a pending
// request (an echo), markOrdered multicasts the request's event. If it is that event, the request is marked as
// delivered.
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

// refuse rejects a request that a member with an older release does not support.
func (c *Core) refuse(id string) {
	c.execute(rgmanager.Reply{On: c.local, ID: id, Result: cluster.TryAgain, Problem: replica.ErrNotYet.Error()})
}
