package timing

import "time"

// With <rm outage_timeout>, a node keeps its workloads for a while after its last proven contact with a quorum. It
// announces that limit. The other nodes wait for it in addition to the Timeouts, and at the same time.

const (
	// PortSkew is how far apart the ports of a restarted switch may return.
	PortSkew = 30 * time.Second
	// InquiryPause is the interval at which the members ask about a node that they do not fence.
	InquiryPause = 10 * time.Second
	// contactAge is the greatest age of a healthy node's proof of contact, which takes two heartbeats.
	contactAge = 2 * Heartbeat
	// destroyTime is how long cmand has to destroy the VMs, before the watchdog process kills them.
	destroyTime = 2 * time.Second
)

// Outage holds the deadlines of a node without quorum, measured from its last proven contact with one. Both are 0
// without outage_timeout.
type Outage struct {
	Stop  time.Duration // cmand stops the local VMs and <service>s
	Limit time.Duration // the watchdog process kills the VMs, and feeds its device only while nothing runs
}

// DeriveOutage computes the deadlines. `services` says whether there is a <service>, which takes longer to stop.
func DeriveOutage(s Settings, services bool) Outage {
	if s.Outage == 0 {
		return Outage{}
	}
	stop := s.Outage + contactAge
	if services {
		return Outage{stop, stop + s.Inquorate/2}
	}
	return Outage{stop, stop + destroyTime}
}

// OutageWait returns how long after its loss a node with that Outage.Limit is certain to have ended its workloads.
// `reset` is the ResetTime of its watchdog device, or 0.
func OutageWait(limit, reset time.Duration) time.Duration {
	if limit == 0 {
		return 0
	}
	return Ended(limit, max(reset, DeviceTimeout))
}

// ReturnDelay returns the time within which a healthy node joins after the end of an outage of the network.
func ReturnDelay(s Settings) time.Duration { return PortSkew + 2*s.Token }
