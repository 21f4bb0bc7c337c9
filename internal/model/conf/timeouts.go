package conf

import (
	"time"

	"github.com/beevik/etree"

	"fangnetz/internal/model/timing"
)

// Timing returns the settings from which the safety timeouts are derived.
func (c *Config) Timing() timing.Settings {
	device := c.Device()
	return timing.Settings{Nodes: len(c.Nodes), Token: c.Totem.Token, Consensus: c.Totem.Consensus, Inquorate: c.InquorateTimeout,
		Outage: c.OutageTimeout, Device: max(device.Timeout, device.SyncTimeout), Stall: c.DiskStall()}
}

// maxOutageTimeout is the highest <rm outage_timeout>.
const maxOutageTimeout = time.Hour

// outageTimeout reads <rm outage_timeout>.
func (r *reader) outageTimeout(rm *etree.Element, c *Config) {
	if r.wholeSeconds(rm, "outage_timeout", &c.OutageTimeout); c.OutageTimeout > maxOutageTimeout {
		r.fault(Unpushable, rm, "outage_timeout", "outage_timeout %.0f is too long: expected 0 to %.0f seconds", c.OutageTimeout.Seconds(), maxOutageTimeout.Seconds())
		c.OutageTimeout = 0
	}
}

// Outage returns the deadlines that follow from outage_timeout.
func (c *Config) Outage() timing.Outage { return timing.DeriveOutage(c.Timing(), c.HasServiceTrees()) }

// HasServiceTrees reports whether there is a <service>.
func (c *Config) HasServiceTrees() bool {
	for i := range c.Services {
		if c.Services[i].VM == nil {
			return true
		}
	}
	return false
}

// RingTimeout returns how soon after successful fencing the fenced node must have left the corosync
// membership.
func (c *Config) RingTimeout() time.Duration { return timing.Derive(c.Timing()).Confirm }

// checkTimeouts warns about timeouts that are inconsistent with each other.
func (r *reader) checkTimeouts(totem *etree.Element, c *Config) {
	if len(c.Nodes) <= 2 {
		return
	}
	t, token := timing.Derive(c.Timing()), c.Totem.Token
	if t.Consensus < token {
		r.fault(Warning, totem, "consensus", "consensus %d is shorter than token %d: during a membership change, a healthy node that pauses for %v is fenced; remove consensus or set it to at least %d",
			t.Consensus.Milliseconds(), token.Milliseconds(), t.Consensus, timing.DefaultConsensus(token, len(c.Nodes)).Milliseconds())
	}
	needed := t.LinkRecovery - t.Stale
	if c.InquorateTimeout >= needed {
		return
	}
	at, key := r.d.root().SelectElement("rm"), "inquorate_timeout"
	if _, given := attr(at, key); !given {
		at, key = totem, "token"
	}
	seconds := func(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }
	r.fault(Warning, at, key, "inquorate_timeout %d is too short for token %d and consensus %d: to allow time for recovery from a network failure, VMs are not killed until %d s after corosync hangs; lower the token or set inquorate_timeout to at least %d",
		seconds(c.InquorateTimeout), token.Milliseconds(), t.Consensus.Milliseconds(), seconds(t.VMKill), seconds(needed))
}

// DiskStall returns how long a new membership may wait for a stalled quorum disk, or 0 if
// QuorumDevice.SyncTimeout already covers the disk's lease.
//
// This wait does not lengthen the timeouts after which an isolated node has ended its services, so failovers do
// not get slower, and all releases derive the same timeouts. It must therefore end before the node kills its VMs.
func (c *Config) DiskStall() time.Duration {
	q := c.QuorumDisk
	if q == nil || q.Voteless() || q.Lease <= q.VoteTimeout {
		return 0
	}
	return min(q.Lease, q.VoteTimeout+c.InquorateTimeout/2+stallMargin)
}
