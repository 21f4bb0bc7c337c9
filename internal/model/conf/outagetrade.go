package conf

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/timing"
)

// ChangeOutageTimeout is the command that changes outage_timeout.
const ChangeOutageTimeout = "ccs --change rm outage_timeout=SECONDS"

// WatchdogFailover returns the time from a node's loss of power until fence_watchdog succeeds, if its watchdog device
// has the configured timeout.
func (c *Config) WatchdogFailover() time.Duration {
	return c.Detection() + c.WatchdogWait()
}

// Detection returns the time from a node's last packet until corosync has formed a membership without it.
func (c *Config) Detection() time.Duration {
	return c.Totem.Token + timing.Derive(c.Timing()).Consensus
}

// WatchdogWait is the part of WatchdogFailover that follows the detection of the loss.
func (c *Config) WatchdogWait() time.Duration {
	reset := timing.ResetTime(timing.DeviceTimeout)
	wait := timing.Derive(c.Timing()).Watchdog + reset
	if c.HasWitness() {
		wait = min(wait, timing.Ended(c.QuorumDisk.RingLease, timing.ResetTime(c.WatchdogTimeout)))
	}
	return max(wait, timing.OutageWait(c.Outage().Limit, reset), c.FenceDaemon.PostFailDelay)
}

// Grace returns how long a lost node with power must be silent before it is fenced, if outage_timeout is set.
func (c *Config) Grace() time.Duration {
	inquiries := (timing.ReturnDelay(c.Timing()) + timing.InquiryPause - 1).Truncate(timing.InquiryPause)
	return max(c.FenceDaemon.PostFailDelay, min(inquiries, c.OutageTimeout))
}

// OutageTrade states what the value of outage_timeout gains and costs. Its clauses are separated by semicolons, and each
// can stand as a sentence. It returns "" if the setting is absent and no node has a fence_watchdog method, or if no node
// can lose quorum.
func (c *Config) OutageTrade() string {
	byWatchdog := slices.ContainsFunc(c.Nodes, c.ReliesOnWatchdog)
	if len(c.Nodes) < 2 || c.OutageTimeout == 0 && !byWatchdog {
		return ""
	}
	text := fmt.Sprintf("the guests survive a network outage of up to %.0f s", c.OutageTimeout.Seconds())
	bare := c.FencedOnlyByWatchdog()
	switch grace := c.Grace().Seconds(); {
	case c.OutageTimeout == 0:
		text = "a node destroys its guests when it loses quorum, as in a reboot of the switch"
	case c.TwoNode:
		text += " only if the fence devices are unreachable too"
	case len(bare) == len(c.Nodes), c.Grace() == c.OutageTimeout:
	case c.HasWitness():
		text += fmt.Sprintf("; a host that loses both the cluster and the witness is fenced after %.0f s if its fence device answers", grace)
	default:
		text += fmt.Sprintf("; a host that is cut off from the others is fenced after %.0f s if its fence device answers", grace)
	}
	failure := "a host and its fence device lose power"
	if len(bare) == len(c.Nodes) {
		failure = "a host fails"
	} else if len(bare) > 0 {
		failure += ", or a host without one (" + strings.Join(bare, ", ") + ") fails"
	}
	if byWatchdog {
		text += fmt.Sprintf("; if %s, its guests restart after %.0f s", failure, c.WatchdogFailover().Round(time.Second).Seconds())
	}
	if c.HasWitness() && c.Totem.Token <= timing.ShortOutage {
		text += c.shortLeaseTrade()
	}
	return text
}

// shortLeaseTrade continues OutageTrade. Only the running cluster knows its cards, cables and watchdogs.
func (c *Config) shortLeaseTrade() string {
	atReadAfter := func(d time.Duration) float64 { return (d + 2*c.QuorumDisk.Interval).Round(time.Second).Seconds() }
	ended := timing.ShortEnded(c.WatchdogTimeout)
	if c.QuorumDisk.Voteless() { // the survivors count from their new membership
		ended += c.Detection()
	}
	var condition, path string
	switch {
	case c.QuorumDisk.Independent:
		path = "the cluster network"
	case c.WitnessVotes() && c.HasSecondLink():
		condition, path = "if a cluster link is a direct cable, ", "that cable"
	case len(c.FencedOnlyByWatchdog()) == len(c.Nodes):
		return ""
	default:
		return fmt.Sprintf("; a host with two network cards is fenced sooner, after %.0f s without both the cluster and the witness", atReadAfter(timing.ShortLapse))
	}
	return fmt.Sprintf("; %sthe short lease replaces these failover times, unless cmand doctor says otherwise"+
		"; a host then keeps its guests for %.0f s without both %s and the witness"+
		"; it is fenced after %.0f s by its fence device, or after %.0f s by its hardware watchdog",
		condition, timing.ShortOutage.Seconds(), path, atReadAfter(timing.ShortLapse), atReadAfter(ended))
}

// ShortestWatchdogFailover returns the limit to which a lower outage_timeout can shorten WatchdogFailover.
func (c *Config) ShortestWatchdogFailover() time.Duration {
	without := *c
	without.OutageTimeout = 0
	return without.WatchdogFailover()
}
