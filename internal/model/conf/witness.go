package conf

import (
	"slices"
	"time"

	"github.com/beevik/etree"

	"fangnetz/internal/model/timing"
)

// minWatchdogTimeout is the lowest <rm watchdog_timeout>.
const minWatchdogTimeout = 2 * time.Second

// maxRingLease is the longest lease that the watchdog process accepts.
const maxRingLease = 24 * time.Hour

// HasWitness reports whether the quorum disk is a witness.
func (c *Config) HasWitness() bool { return c.QuorumDisk != nil && c.QuorumDisk.Witness }

// WitnessVotes reports whether the cluster is a pair with a witness. The witness of more nodes has no vote.
func (c *Config) WitnessVotes() bool { return c.HasWitness() && !c.QuorumDisk.Voteless() }

// Voteless reports whether the disk is the witness of three or more nodes.
func (q *QuorumDisk) Voteless() bool { return q.Witness && q.Votes == 0 }

// witness reads <quorumd witness>. Where it cannot apply, the device remains an ordinary quorum disk.
func (r *reader) witness(e *etree.Element, q *QuorumDisk, c *Config) {
	r.flag(e, "witness", &q.Witness)
	r.flag(e, "independent", &q.Independent)
	wanted := q.Witness
	q.Witness = false
	switch {
	case !wanted:
	case slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Votes != 1 }):
		r.ignore(e, "witness", "witness is ignored: it needs one vote for each node")
	case len(c.Nodes) == 2 && q.Votes != 1:
		r.ignore(e, "witness", "witness is ignored: the witness of a pair has one vote; remove the votes attribute")
	case len(c.Nodes) > 2 && q.Votes != 0:
		r.ignore(e, "witness", `witness is ignored: the witness of %d nodes has no vote; set votes="0"`, len(c.Nodes))
	case q.Optional:
		r.ignore(e, "witness", "witness is ignored, because two_node is set; remove two_node and expected_votes")
	default:
		q.Witness = true
	}
	if q.Independent && !q.Witness {
		r.ignore(e, "independent", "independent is ignored, because the disk is not a witness")
	}
}

// deriveLeases sets the leases of a witness. It needs the timeouts of <rm>.
func (c *Config) deriveLeases() {
	switch q := c.QuorumDisk; {
	case !c.HasWitness():
	case q.Voteless(): // the loss of this witness must end nothing earlier than the loss of quorum does
		q.RingLease = min(timing.Derive(c.Timing()).Watchdog, maxRingLease)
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
