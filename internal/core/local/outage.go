package local

import (
	"errors"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// With outage_timeout, each proven contact with a quorum lets this node keep its services for a limited time. Until
// that time has passed, neither cmand nor the watchdog process stops them for lack of quorum. rgmanager/outage.go has
// the other nodes' side.

// Keep is the effect that tells the watchdog process until when it must spare the local services. It must be complete
// before the next effect is carried out.
type Keep struct{ Until time.Time }

// proofPause separates the heartbeats of a node that needs a proof of contact at once.
const proofPause = 20 * time.Millisecond

type outage struct {
	limit    time.Duration // the limit that every later quorum knows
	until    time.Time     // as in the latest Keep
	stopAt   time.Time     // when cmand stops the services; zero once that time has passed
	endedAt  time.Time     // when it last did that
	returned time.Time     // when a heartbeat last returned within a quorum; zero after a view
	// shared holds when a heartbeat last returned within a quorum that had each node. That node has had the same proof.
	shared map[cluster.NodeID]time.Time

	sent   rgmanager.OutageAccepted
	sentAt time.Time
}

// Keeps reports whether this node may run its services without quorum.
func (c *Core) Keeps(now time.Time) bool { return now.Before(c.outage.stopAt) }

// KeptUntil returns the time of the latest Keep.
func (c *Core) KeptUntil() time.Time { return c.outage.until }

// RidesOutage reports whether only outage_timeout lets this node run its services.
func (c *Core) RidesOutage(now time.Time) bool { return c.Keeps(now) && !c.Feeds(now) }

// ErrRingLost ends a cmand whose corosync has ended.
var ErrRingLost = errors.New("lost the connection to corosync")

// KeepsAtExit reports whether the services outlast a cmand that fails with `cause`. To the other nodes, a dead corosync
// is an outage. The next cmand replaces it and adopts the services, or the watchdog process ends them in time.
func (c *Core) KeepsAtExit(now time.Time, cause error) bool {
	m := c.replica.Manager()
	// Without the replicated state, the deadline from the previous cmand is all that is known.
	spared := m == nil && c.Conf().OutageTimeout > 0 && !c.Conf().TwoNode && !c.Conf().DLM.Wanted || m != nil && m.WouldSpare(c.local)
	return c.RidesOutage(now) || c.Keeps(now) && spared && errors.Is(cause, ErrRingLost)
}

// keep sets the end of the time for which this node may run its services without quorum.
func (c *Core) keep(until time.Time) {
	deadlines := c.Conf().Outage()
	c.outage.until, c.outage.stopAt = until, until.Add(deadlines.Stop-deadlines.Limit)
	c.emit(Keep{until})
}

// followOutageLimit brings this node's limit and the Intent's copy of it to the configured value.
func (c *Core) followOutageLimit() {
	m, o := c.replica.Manager(), &c.outage
	if m == nil || !c.InStep() || !m.Quorate {
		return
	}
	wanted, unreported := m.DueOutageLimit(c.local)
	allowed := min(wanted, m.OutageLimit(c.local))
	if m.FabricFenced(c.local) {
		allowed = 0
	}
	if end := c.now.Add(allowed); o.until.After(end) {
		c.keep(end)
	}
	if o.limit = min(o.limit, allowed); o.limit < allowed && m.Durable(m.Revision) {
		o.limit, c.heartbeatAt = allowed, c.now
	}
	ev := rgmanager.OutageAccepted{Node: c.local, Version: c.Conf().Version, Limit: wanted}
	if due := ev != o.sent || c.now.Sub(o.sentAt) > maxLag; unreported && due && c.unsaved == nil {
		o.sent, o.sentAt = ev, c.now
		c.multicast(ev)
	}
}

// renewKeep processes one of this node's heartbeats. As in type contact, a heartbeat proves the contact only when a
// later one has returned too.
func (c *Core) renewKeep(sent time.Time) {
	o, m := &c.outage, c.replica.Manager()
	inQuorum := o.limit > 0 && m != nil && c.InStep() && m.Quorate && c.lostAt.IsZero() && !c.lacksDeviceVote()
	switch {
	case !inQuorum:
		o.returned = time.Time{}
	case o.returned.IsZero():
		o.returned, c.heartbeatAt = c.now, c.now.Add(proofPause)
	case sent.After(o.returned):
		c.keep(o.returned.Add(o.limit))
		o.returned = c.now
		if o.shared == nil {
			o.shared = map[cluster.NodeID]time.Time{}
		}
		for _, id := range c.View().Members {
			o.shared[id] = c.now
		}
	}
}

// followShortLease ends outage_timeout for a node whose short lease has lapsed, because that node has no VMs any more. It
// also ends the grace of a node that is overdue, if only that node can be cut off.
func (c *Core) followShortLease() {
	lease, m := c.device.ShortLease(), c.replica.Manager()
	if lease.Lapsed && c.Keeps(c.now) {
		c.keep(c.now)
	}
	if m == nil || c.unsaved != nil {
		return
	}
	for _, lost := range lease.Lost {
		if id := lost.Node; c.Conf().NodeByID(id) != nil && m.Spares(id) && (lost.Lapsed || lost.Overdue && m.AnsweredThroughout(id)) {
			c.multicast(rgmanager.Inquired{Op: m.Nodes[id].Victim.Inquiry, About: id, Finding: rgmanager.FindingLapsed})
		}
	}
}

// CutOff reports whether a service that may run on this node has lost its uplink. It needs no quorum.
func (c *Core) CutOff() bool {
	m := c.replica.Manager()
	return m != nil && m.LosesUplink(c.local, c.health)
}

// peerKeepsUntil estimates when a lost node that is still running ends its services. It returns zero if that is unknown.
func (c *Core) peerKeepsUntil(id cluster.NodeID) time.Time {
	if at := c.device.ShortLease().Of(id).LapsesAt; at != 0 {
		return time.Unix(at, 0)
	}
	if at, seen := c.outage.shared[id]; seen && c.replica.Manager().Spares(id) {
		return at.Add(c.Conf().OutageTimeout)
	}
	return time.Time{}
}

// lacksDeviceVote reports whether the quorum needs a vote that the device does not confirm. corosync reports the end
// of a vote late, and can replay an old one.
func (c *Core) lacksDeviceVote() bool {
	m := c.replica.Manager()
	if m == nil || c.deviceKnown && c.deviceLostAt.IsZero() || c.Conf().Device().Votes == 0 {
		return false
	}
	return !c.Conf().Tally(m.Online(), m.Online(), m.ExpectedOverride).EnoughWithoutDevice()
}

// holdStill drops the orders of a lost quorum that this node has not begun, and aborts its migrations.
func (c *Core) holdStill() {
	for _, service := range slices.Sorted(maps.Keys(c.work)) {
		tasks := c.work[service]
		first := tasks[0]
		c.work[service] = slices.DeleteFunc(tasks, func(t *Task) bool { return t != first && needsQuorum(t.Action) })
		if _, migrates := first.Action.(rgmanager.Migrate); needsQuorum(first.Action) && c.withdraw(first) {
			c.next(first)
		} else if migrates && !first.aborted {
			first.aborted = true
			c.emit(Cancel{first, errQuorumLost})
		}
	}
}

// endOutage stops the services of a node whose time without quorum has passed.
func (c *Core) endOutage() {
	m := c.replica.Manager()
	if m == nil || c.lostAt.IsZero() || c.Disarmed() {
		return
	}
	for _, name := range m.Names() {
		if m.MayRunOn(name).Has(c.local) {
			c.execute(rgmanager.Stop{On: c.local, Service: name, Hard: true})
			c.outage.endedAt = c.now
		}
	}
	c.log(LevelError, "quorum has not returned within outage_timeout; stopping all local services")
	c.poll("")
}
