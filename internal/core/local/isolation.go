package local

import (
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/timing"
)

// isolation is the state for stopping the local <service>s when corosync delivers no messages. Such a
// corosync does not report the loss of quorum either.
type isolation struct {
	// notBefore is the earliest possible deadline for stopping the <service>s. It gives a cmand that was
	// itself paused the time to read its pending messages.
	notBefore time.Time
	// stopping is true from that deadline until this node receives one of its own messages again.
	stopping bool
}

// isolationDeadline is when the local <service>s must be stopped unless this node receives one of its own
// messages first. It is zero if there is no deadline.
func (c *Core) isolationDeadline() time.Time {
	if c.Disarmed() {
		return time.Time{}
	}
	if c.isolation.stopping || !c.lostAt.IsZero() || c.replica.Manager() == nil || len(c.Conf().Nodes) == 1 {
		return time.Time{}
	}
	deadline := c.replica.LastReceived(c.local).Add(c.timeouts().StopServices)
	if deadline.Before(c.outage.stopAt) {
		deadline = c.outage.stopAt
	}
	if deadline.Before(c.isolation.notBefore) {
		return c.isolation.notBefore
	}
	return deadline
}

// stopIfIsolated stops the local <service>s at the deadline. The watchdog process kills the VMs later, but
// it can stop a <service> only by resetting the node.
func (c *Core) stopIfIsolated() {
	if paused := c.now.Sub(c.heartbeatAt) > time.Second; paused {
		c.isolation.notBefore = c.now.Add(timing.Heartbeat)
	}
	if deadline := c.isolationDeadline(); deadline.IsZero() || c.now.Before(deadline) {
		return
	}
	c.isolation.stopping = true
	for _, svc := range c.Conf().Services {
		name := svc.FullName()
		if svc.VM != nil || !c.replica.Manager().MayRunOn(name).Has(c.local) {
			continue
		}
		c.log(LevelError, "corosync delivers no messages; stopping the service, because other nodes may recover it",
			"service", name, "for", c.now.Sub(c.replica.LastReceived(c.local)).Round(time.Second))
		stop := rgmanager.Stop{On: c.local, Service: name, Hard: true}
		// Core.execute would drop a deferred start, although the manager still awaits its result.
		if slices.ContainsFunc(c.work[name], c.isDeferred) {
			c.queue(c.task(stop, name))
		} else {
			c.execute(stop)
		}
	}
}

// Feeds reports whether this node's watchdog should be fed. Outside maintenance mode, the node must have
// quorum, must not be fabric-fenced, and must receive its own messages. The last condition is needed because
// a hung corosync does not report the loss of quorum.
func (c *Core) Feeds(now time.Time) bool {
	if c.Disarmed() {
		return true
	}
	if m := c.replica.Manager(); m != nil && m.FabricFenced(c.local) {
		return false
	}
	return c.lostAt.IsZero() && now.Sub(c.replica.LastReceived(c.local)) <= c.timeouts().Lease
}
