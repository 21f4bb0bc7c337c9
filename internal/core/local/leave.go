package local

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Leave asks to end in good order: this node's services are stopped, so that
// others start them. When its host is shut down it is the configuration that
// says what becomes of them.
func (c *Core) Leave(now time.Time, host bool) []Effect {
	c.begin(now)
	c.leaving, c.host = true, host
	if c.replica.Manager() == nil && len(c.replica.View().Members) == 0 {
		c.finish(ErrLeft)
		return c.end()
	}
	c.log(LevelInfo, "Shutting down")
	if c.replica.Manager() == nil { // the others may count this node already: loaded tells them
		c.patience()
		return c.end()
	}
	c.multicast(rgmanager.Leaving{Node: c.local, At: c.stamp(), Host: host})
	c.patience()
	return c.end()
}

// ErrLeft says that the daemon ended in good order.
var ErrLeft = errors.New("left the cluster")

// ErrOverdue says that the daemon was told to end, and could not do so in good order
// in time: something hangs. Its machines are left alone, and may still run.
var ErrOverdue = errors.New("shutdown timed out with operations still pending")

const (
	// leaveTime is how long a daemon that is leaving waits when nothing is left to
	// be stopped, and beyond a stop's own time-out when there is.
	leaveTime = 10 * time.Second
	// stopTime is the time-out of a machine whose configuration does not say it.
	stopTime = 2 * time.Minute
	// agentsTime is the same for a service: one agent that hangs is killed within it,
	// and the others have their turn.
	agentsTime = 6 * time.Minute
)

// patience sets until when a daemon that is leaving waits. The deadline starts again
// whenever a planned stop makes progress on any node, because this one may have to wait for
// dependants or keep its vote. It is the longest stop time-out of the services that remain.
func (c *Core) patience() {
	if !c.leaving || c.ended || c.overdue || c.stoppingStorage && c.storageReport().DLM {
		return
	}
	m, left := c.replica.Manager(), c.occupants()
	if m != nil {
		left += m.StopSteps()
	}
	if !c.leaveBy.IsZero() && left == c.left {
		return
	}
	wait := leaveTime
	if left > 0 {
		if m.OnlyVotes(c.local) {
			wait += storageShutdownTimeout
		}
		awaited := func(id cluster.NodeID) bool { return id == c.local || m.Empties(id) }
		for _, svc := range c.Conf().Services {
			if svc.VM != nil {
				wait = max(wait, leaveTime+cmp.Or(svc.VM.StopTimeout, stopTime))
			} else if slices.ContainsFunc(m.MayRunOn(svc.FullName()), awaited) {
				wait = max(wait, leaveTime+agentsTime)
			}
		}
		if c.host && c.Conf().ShutdownPolicy == conf.ShutdownMigrate {
			wait += c.Conf().ShutdownTimeout
		}
	}
	c.left, c.leaveBy = left, c.now.Add(wait)
}

// leaveTimedOut ends a daemon whose deadline has passed. One that only waits for other nodes
// still leaves gracefully, so that their fault does not get it fenced.
func (c *Core) leaveTimedOut() {
	switch m := c.replica.Manager(); {
	case m == nil: // nothing was begun here
		c.finish(ErrLeft)
	case m.OnlyVotes(c.local) && !c.overdue:
		c.log(LevelError, "the other nodes have not stopped their services and storage in time; leaving although they need this node's vote")
		c.overdue, c.leaveBy = true, c.now.Add(leaveTime)
		c.depart()
	default:
		c.finish(ErrOverdue)
	}
}

// LeaveAll is Leave for all members at once, so that no service moves between them.
func (c *Core) LeaveAll(now time.Time) []Effect {
	if c.replica.Manager() == nil {
		return c.Leave(now, c.host)
	}
	c.begin(now)
	c.multicast(rgmanager.Leaving{Node: c.local, At: c.stamp(), All: true})
	return append(c.end(), c.Leave(now, c.host)...)
}

// followLeaveAll notes that another member has told this one to leave.
func (c *Core) followLeaveAll(events []rgmanager.Event) {
	for _, ev := range events {
		if l, ok := ev.(rgmanager.Leaving); ok && l.All && !c.leaving && c.replica.Manager().Leaves(c.local) {
			c.leaving = true
			c.log(LevelInfo, "Shutting down", "by", c.Conf().NodeName(l.Node))
		}
	}
}

// depart ends a daemon that the manager has released, when no stop is under way any more
// and the others have its state.
func (c *Core) depart() {
	if !c.released && !c.overdue {
		return
	}
	for _, tasks := range c.work {
		if slices.ContainsFunc(tasks, func(t *Task) bool { _, stops := t.Action.(rgmanager.Stop); return stops }) {
			return
		}
	}
	if c.replica.Alone() {
		return // the others would have to begin anew
	}
	if m := c.replica.Manager(); m == nil || !m.Quorate || m.Released(c.local) || c.overdue && m.OnlyVotes(c.local) { // otherwise a new quorum must stop its services gracefully
		if !c.awaitStorageStop() {
			c.finish(ErrLeft)
		}
	}
}

// occupants counts the services that have this node for their owner or may run here, as at
// the end of a migration, or that something is being done with here.
func (c *Core) occupants() int {
	n := 0
	for key := range c.work {
		if m := c.replica.Manager(); key != configKey && key != unfenceKey && m != nil {
			if record, _ := m.Record(key); record.Owner != c.local {
				n++
			}
		}
	}
	if m := c.replica.Manager(); m != nil {
		for i := range m.Conf().Services {
			name := m.Conf().Services[i].FullName()
			if record, ok := m.Record(name); ok && (record.Owner == c.local || m.Keeps(name, c.local)) {
				n++
			}
		}
	}
	return n
}
