package local

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
)

// defers reports whether an effect must wait. Apart from a disk move and an expired lease, there are two causes.
// Neither delays heartbeats or stops.
//
// While a Persist runs, a crash would leave this node without a record of its current quorum. So no other node
// may rely on this node's events, and this node may start nothing.
//
// While the replica lags (see Core.lags), an order may have been overtaken by messages that are still unread,
// such as this node's eviction. So this node starts nothing then either.
func (c *Core) defers(e Effect) bool {
	switch e := e.(type) {
	case Send:
		overtakes := e.relays && c.waitedLong(e) // a joining node could otherwise never continue without this one
		return e.event && c.persisting > 0 && !overtakes
	case rgmanager.Reply:
		return c.persisting > 0
	case Cancel:
		return c.isDeferred(e.Task)
	case *Task:
		if c.awaitsDiskMove(e) {
			return true
		}
		_, starts := e.Action.(rgmanager.Start)
		unleased := starts && c.Conf().HasWitness() && c.lacksDeviceVote() // the watchdog process would kill the VM
		return needsQuorum(e.Action) && (c.persisting > 0 || c.lags() || unleased)
	}
	return false
}

// needsQuorum reports whether an action may begin only on the current order of a quorum.
func needsQuorum(a rgmanager.Action) bool {
	switch a.(type) {
	case rgmanager.Start, rgmanager.Migrate, rgmanager.Convalesce, rgmanager.Control, rgmanager.Fence, rgmanager.Unfence, rgmanager.Evict:
		return true
	}
	return false
}

// releaseDeferred emits the deferred effects that need wait no longer, in their order.
func (c *Core) releaseDeferred() {
	waiting := c.deferred
	c.deferred = nil
	if slices.ContainsFunc(waiting, c.isLateReport) { // the fault may be over; otherwise the manager evicts again
		waiting = slices.DeleteFunc(waiting, isEviction)
	}
	for _, e := range waiting {
		if s, sends := e.(Send); sends && !c.defers(e) {
			e = c.restamped(s)
		}
		c.emit(e)
	}
}

// restamped gives a message that has waited for long the current time. Cluster time would otherwise pass again through
// the whole wait.
func (c *Core) restamped(s Send) Send {
	if c.waitedLong(s) {
		s.message.Beat = c.timestamp()
		s.Data, s.event = c.encode(*s.message), false // it does not wait a second time
	}
	return s
}

func (c *Core) isLateReport(e Effect) bool {
	s, sends := e.(Send)
	return sends && c.waitedLong(s)
}

func (c *Core) waitedLong(s Send) bool {
	return s.message != nil && s.message.Beat != 0 && c.timestamp()-s.message.Beat > bypassDelay.Milliseconds()
}

func (c *Core) isDeferred(t *Task) bool { return slices.Contains(c.deferred, Effect(t)) }

// withdraw removes a task from the deferred effects, and reports whether it was among them.
func (c *Core) withdraw(t *Task) bool {
	i := slices.Index(c.deferred, Effect(t))
	if i >= 0 {
		c.deferred = slices.Delete(c.deferred, i, i+1)
	}
	return i >= 0
}

// dropDeferred drops the deferred tasks and their cancellations, because the manager that ordered them has
// been discarded.
func (c *Core) dropDeferred() {
	var left []Effect
	for _, e := range c.deferred {
		switch e := e.(type) {
		case *Task:
			delete(c.work, e.key)
		case Cancel:
		default:
			left = append(left, e)
		}
	}
	c.deferred = left
}
