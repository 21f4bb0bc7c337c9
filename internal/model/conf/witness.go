package conf

import (
	"slices"
	"time"

	"github.com/beevik/etree"

	"fangnetz/internal/model/timing"
)

// minWatchdogTimeout is the lowest <rm watchdog_timeout>.
const minWatchdogTimeout = 2 * time.Second

// HasWitness reports whether the cluster is a pair whose quorum disk is a witness.
func (c *Config) HasWitness() bool { return c.QuorumDisk != nil && c.QuorumDisk.Witness }

// witness reads <quorumd witness>. Where it cannot apply, the device remains an ordinary quorum disk.
func (r *reader) witness(e *etree.Element, q *QuorumDisk, c *Config) {
	r.flag(e, "witness", &q.Witness)
	oneVoteEach := q.Votes == 1 && !slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Votes != 1 })
	switch {
	case !q.Witness:
	case len(c.Nodes) != 2 || !oneVoteEach:
		r.ignore(e, "witness", "witness is ignored: it needs two nodes, and one vote for each node and for quorumd")
		q.Witness = false
	case q.Optional:
		r.ignore(e, "witness", "witness is ignored, because two_node is set; remove two_node and expected_votes")
		q.Witness = false
	default:
		q.LoneLease = timing.LoneLease(q.Lease, c.FenceDaemon.PostJoinDelay)
		q.RingLease = timing.RingLease(c.Timing(), q.Lease)
	}
}

// watchdogTimeout reads <rm watchdog_timeout>.
func (r *reader) watchdogTimeout(rm *etree.Element, c *Config) {
	if n, ok := r.within(rm, "watchdog_timeout", int(minWatchdogTimeout/time.Second), int(timing.DeviceTimeout/time.Second)); ok {
		c.WatchdogTimeout = time.Duration(n) * time.Second
	}
}

// WatchdogPromise is timing.DeviceAllowance for a device with that timeout.
func (c *Config) WatchdogPromise(device time.Duration) time.Duration {
	allowed := timing.DeviceAllowance(device, 0)
	if c.HasWitness() {
		allowed = timing.DeviceAllowance(device, min(c.QuorumDisk.Lease, c.QuorumDisk.RingLease))
	}
	if limit := c.Outage().Limit; limit > 0 {
		return min(allowed, timing.OutageWait(limit, timing.ResetTime(max(device, timing.DeviceTimeout)))-limit)
	}
	return allowed
}
