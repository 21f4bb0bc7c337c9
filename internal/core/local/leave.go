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

// Leave starts a graceful departure: this node's services migrate or stop, as the shutdown policy says.
// `host` is true if the host is shutting down.
func (c *Core) Leave(now time.Time, host bool) []Effect {
	c.begin(now)
	c.leaving, c.hostShutdown = true, host
	if c.replica.Manager() == nil && len(c.replica.View().Members) == 0 {
		c.finish(ErrLeft)
		return c.end()
	}
	c.log(LevelInfo, "Shutting down")
	if c.replica.Manager() == nil {
		// The other members may already count this node as a member. Core.loaded announces the departure once
		// this node has the replicated state.
		c.setLeaveDeadline()
		return c.end()
	}
	c.multicast(rgmanager.Leaving{Node: c.local, At: c.timestamp(), HostShutdown: host})
	c.setLeaveDeadline()
	c.depart()
	return c.end()
}

// HostShutsDown reports whether this node leaves because its host shuts down.
func (c *Core) HostShutsDown() bool { return c.leaving && c.hostShutdown }

// ErrLeft means that the daemon has left the cluster gracefully.
var ErrLeft = errors.New("left the cluster")

// ErrOverdue means that the daemon could not leave gracefully in time, because an operation hangs. Its VMs
// are not touched, and may still run.
var ErrOverdue = errors.New("shutdown timed out with operations still pending")

const (
	// leaveTime is how long a leaving daemon waits if nothing remains to be stopped. If services remain,
	// leaveTime is added to their stop timeout.
	leaveTime = 10 * time.Second
	// stopTime is the stop timeout of a VM that has none configured.
	stopTime = 2 * time.Minute
	// agentsTime is the stop timeout of a <service>. It allows for killing one hung agent and running the
	// others.
	agentsTime = 6 * time.Minute
)

// setLeaveDeadline sets the deadline of a leaving daemon from the longest stop timeout of the remaining services. The
// deadline restarts whenever a planned stop makes progress on any node, because this node may have to wait
// for dependent services or stay a member so that the other nodes keep quorum.
func (c *Core) setLeaveDeadline() {
	if !c.leaving || c.ended || c.overdue || c.stoppingStorage && c.storageReport().DLM {
		return
	}
	m, left := c.replica.Manager(), c.occupants()
	var awaitsReturn cluster.NodeIDs
	if m != nil {
		awaitsReturn = m.AwaitedByLeavers()
		left += m.StopSteps() + m.Evacuations() + len(awaitsReturn)
	}
	if len(awaitsReturn) > 0 && !c.awaitsReturn {
		c.log(LevelWarn, "this node stays a member until the lost node returns or is fenced, because other guests depend on its vote; if that node is off, fence_ack_manual ends the wait",
			"node", c.nodeNames(awaitsReturn))
	}
	c.awaitsReturn = len(awaitsReturn) > 0
	evacuating := m != nil && m.Evacuations() > 0
	if !c.leaveBy.IsZero() && left == c.left && evacuating == c.evacuating {
		return
	}
	wait := leaveTime
	if left > 0 {
		if m.OnlyVotes(c.local) {
			wait += storageShutdownTimeout
		}
		awaited := func(id cluster.NodeID) bool { return id == c.local || m.Empties(id) }
		for _, svc := range c.sweptConf().Services {
			if svc.VM != nil {
				wait = max(wait, leaveTime+cmp.Or(svc.VM.StopTimeout, stopTime))
			} else if slices.ContainsFunc(m.MayRunOn(svc.FullName()), awaited) {
				wait = max(wait, leaveTime+agentsTime)
			}
		}
		if len(awaitsReturn) > 0 {
			wait += c.Conf().OutageTimeout
		}
		if evacuating {
			wait += rgmanager.LongestEvacuation
		} else if c.Conf().ShutdownPolicy == conf.ShutdownMigrate { // the manager may not know yet that this node leaves
			wait += c.Conf().ShutdownTimeout
		}
	}
	c.left, c.evacuating, c.leaveBy = left, evacuating, c.now.Add(wait)
}

// leaveTimedOut stops a leaving daemon whose deadline has passed. A daemon that only waits for other nodes
// still leaves gracefully, so that it is not fenced for a problem on another node.
func (c *Core) leaveTimedOut() {
	switch m := c.replica.Manager(); {
	case m == nil: // this node has started nothing
		c.finish(ErrLeft)
	case c.disarming.sweep != nil: // libvirt does not answer
		c.swept(Polled{})
	case m.OnlyVotes(c.local) && !c.overdue:
		c.log(LevelError, "the other nodes have not stopped their services and storage in time; leaving although they need this node's vote")
		c.overdue, c.leaveBy = true, c.now.Add(leaveTime)
		c.depart()
	default:
		c.finish(ErrOverdue)
	}
}

// LeaveAll makes all members leave gracefully at once, so that no service moves between them.
func (c *Core) LeaveAll(now time.Time) []Effect {
	if c.replica.Manager() == nil {
		return c.Leave(now, c.hostShutdown)
	}
	c.begin(now)
	c.multicast(rgmanager.Leaving{Node: c.local, At: c.timestamp(), All: true})
	return append(c.end(), c.Leave(now, c.hostShutdown)...)
}

// followLeaveAll starts this node's departure if another member has called LeaveAll.
func (c *Core) followLeaveAll(events []rgmanager.Event) {
	for _, ev := range events {
		if l, ok := ev.(rgmanager.Leaving); ok && l.All && !c.leaving && c.replica.Manager().Leaves(c.local) {
			c.leaving = true
			c.log(LevelInfo, "Shutting down", "by", c.Conf().NodeName(l.Node))
		}
	}
}

// depart stops the daemon once the manager has allowed this node to leave, or the wait for other nodes has
// timed out. It first waits until no Stop task remains, no member needs the replicated state from this node,
// and DLM has stopped.
func (c *Core) depart() {
	// The announcement waits for the disk. Once the node has dropped the manager's orders for that reason, it leaves
	// even if the disk recovers, because the manager would wait for their results.
	unheard := c.leaving && (c.unsaved != nil || c.disarming.unheard)
	if !c.released && !c.overdue && !unheard || !c.endDiskMoves() {
		return
	}
	for _, tasks := range c.work {
		if slices.ContainsFunc(tasks, func(t *Task) bool { _, stops := t.Action.(rgmanager.Stop); return stops }) {
			return
		}
	}
	if c.replica.Alone() {
		return // without this node's snapshot, the others would lose the state
	}
	// If this node is in a quorum whose manager has not allowed it to leave, it stays until that manager has
	// stopped its services gracefully.
	if m := c.replica.Manager(); m == nil || !m.Quorate || m.Released(c.local) || unheard || c.overdue && m.OnlyVotes(c.local) {
		if !c.awaitSweep() && !c.awaitStorageStop() {
			c.finish(ErrLeft)
		}
	}
}

// occupants counts the services that keep this node from leaving. These are the services that it owns, that
// may run on it (as at the end of a migration), or that have a task on it.
func (c *Core) occupants() int {
	n := 0
	for key := range c.work {
		if m := c.replica.Manager(); key != configKey && key != unfenceKey && m != nil {
			if record, _ := m.Ownership(key); record.Owner != c.local {
				n++
			}
		}
	}
	if m := c.replica.Manager(); m != nil {
		for i := range m.Conf().Services {
			name := m.Conf().Services[i].FullName()
			if record, ok := m.Ownership(name); ok && (record.Owner == c.local || m.Keeps(name, c.local)) {
				n++
			}
		}
	}
	return n
}
