package fencewait

import (
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

// linkSkew replaces timing.PortSkew without outage_timeout, unless the node is known to have power.
const linkSkew = 10 * time.Second

// Facts is all that the decision reads.
type Facts struct {
	Conf      *conf.Config
	AsksFirst bool          // outage_timeout is set, so the rule of grace.go applies
	Majority  bool          // the online nodes are a majority of all nodes
	SinceJoin time.Duration // since a node last joined a pair with a witness; otherwise 0

	SinceLoss    time.Duration
	HeadStart    time.Duration // of the other side of a two_node split
	SelfFence    time.Duration // from the loss until its watchdog has acted; 0 unless a fence_watchdog method would work
	FabricWait   time.Duration // from the loss until it has ended its guests; 0 unless its first method is fabric fencing
	CutOff       bool          // it is fabric-fenced already, so that no agent will run
	Online       bool          // its corosync is a member
	SeenToFail   bool
	AtStartup    bool          // it was absent when the quorum formed
	Suspected    bool          // it may be running the cluster
	Untried      bool          // its first delay is running
	Urgent       bool          // the members have evicted it, or their I/O waits for its fencing
	KeepsGuests  bool          // it has announced that it uses outage_timeout
	SilentFor    time.Duration // since Marks.Silent was set
	WatchdogRuns bool          // a round has reached fence_watchdog
	// PowerFailed is set if an agent of that round has failed before.
	PowerFailed bool
	// WatchdogFirst is set if no other method that would work precedes fence_watchdog.
	WatchdogFirst bool
	Marks
	// PowerUnknown replaces the cause Powered, if the devices that have just answered have reported no state.
	PowerUnknown Cause
}

func (f Facts) ridesOutages() bool       { return f.Conf.OutageTimeout > 0 }
func (f Facts) failDelay() time.Duration { return f.Conf.FenceDaemon.PostFailDelay }

// portDelay returns the time within which a healthy node joins after an outage.
func (f Facts) portDelay() time.Duration { return timing.ReturnDelay(f.Conf.Timing()) }

// longestOutage returns how long the members wait for a victim's fence devices to answer.
func (f Facts) longestOutage() time.Duration {
	if f.SelfFence > 0 {
		return f.Conf.OutageTimeout // fence_watchdog waits for the rest
	}
	return f.Conf.OutageTimeout + timing.PortSkew
}

// mayShareOutage reports whether the members may be as cut off as the victim.
func (f Facts) mayShareOutage() bool {
	recent := f.SeenToFail && f.SinceLoss < f.longestOutage()
	return f.ridesOutages() && recent && !f.Online && !f.Majority
}

// rejoinDelay returns the wait for a node that is not booting, if the network may just have returned.
func (f Facts) rejoinDelay() time.Duration {
	if f.ridesOutages() {
		return max(f.failDelay(), f.portDelay())
	}
	return min(f.Conf.FenceDaemon.PostJoinDelay, max(f.failDelay(), linkSkew+2*f.Conf.Timing().Token))
}

// poweredDelay replaces rejoinDelay for a node whose fence device answers.
func (f Facts) poweredDelay() time.Duration {
	return max(f.failDelay(), min(f.Conf.FenceDaemon.PostJoinDelay, f.portDelay()))
}

// lossDelay returns the wait of a continuing quorum. As in fenced, a simultaneous join lengthens it.
func (f Facts) lossDelay(t Trigger) time.Duration {
	if t == LostAtJoin || t == LostAtStall && f.ridesOutages() {
		return f.rejoinDelay()
	}
	return f.failDelay()
}

// joinDelay returns the wait of a quorum that has just formed. post_join_delay is not spent on a node that the
// members saw fail, and it is not spent twice by a node that has already waited for the witness.
func (f Facts) joinDelay() time.Duration {
	full, least := f.Conf.FenceDaemon.PostJoinDelay, f.rejoinDelay()
	if f.SeenToFail && !f.Online {
		return least
	}
	return max(min(least, full), full-f.SinceJoin)
}
