package fencewait

import (
	"cmp"
	"time"

	"fangnetz/internal/model/timing"
)

// With outage_timeout, a lost node keeps its guests and may return with them. The members therefore ask its fence
// devices and the witness before they fence it:
//
//	Fence at once if a device says "off". Otherwise fence when a device has answered for the grace time, in which the
//	witness showed no heartbeat of the node. At outage_timeout, the watchdog takes over.
//
// An answer only decides when fencing begins. It never replaces fencing.

// getsGrace reports whether that rule applies. With two_node, both sides of a split have quorum.
func (f Facts) getsGrace() bool {
	return f.AsksFirst && f.KeepsGuests && f.SeenToFail && !f.Online && !f.Urgent && !f.Conf.TwoNode
}

// InGrace reports whether the members are asking by that rule.
func (f Facts) InGrace() bool { return f.Unreached && f.getsGrace() }

// askingLimit returns for how long after the loss the members ask. If the grace time is running by then, it may end.
func (f Facts) askingLimit(graceRuns bool) time.Duration {
	limit := f.longestOutage()
	if f.SelfFence > 0 {
		limit = min(limit, f.SelfFence) // the node may have missed a higher outage_timeout
	}
	limit = max(limit, f.failDelay()+timing.InquiryPause)
	switch {
	case !graceRuns:
		return limit
	case f.SelfFence > 0:
		return max(limit, f.SelfFence-timing.InquiryPause)
	}
	return limit + f.Conf.Grace()
}

func (f Facts) stillAsks() bool { return f.getsGrace() && f.SinceLoss < f.askingLimit(f.Silent) }

// ask returns a plan that keeps asking, and what the status says meanwhile.
func (f Facts) ask(step Step, after time.Duration, cause Cause) Plan {
	f.Unreached, f.WatchdogOnly = true, false
	p := f.plan(step, after)
	asking := f.askingLimit(true) + timing.InquiryPause
	// SinceLoss is in cluster time, which omits a long stall of all members.
	p.Wait = Wait{Cause: cause, For: max(0, asking-f.SinceLoss), AfterLoss: max(f.SelfFence, f.FabricWait, asking)}
	if f.Silent {
		p.Wait.Grace = max(f.Conf.Grace()-f.SilentFor, time.Millisecond)
	}
	return p
}

// graceAnswered applies the rule while the members ask.
func (f Facts) graceAnswered(t Trigger) Plan {
	switch t {
	case FoundOff:
		return Plan{Step: FenceLater}
	case InquiryDue:
		if f.stillAsks() {
			return Plan{}
		}
		return Plan{Step: FenceLater, Marks: Marks{WatchdogOnly: true}}
	case NodeAnswers:
		f.Silent = false
		return f.ask(Continue, 0, Alive)
	case NoAnswer:
		f.Silent = false
		return f.ask(Continue, 0, Unanswered)
	}
	f.Silent = true
	cause := cmp.Or(f.PowerUnknown, Powered)
	switch left := f.Conf.Grace() - f.SilentFor; {
	case left <= 0:
		return Plan{Step: FenceLater, Marks: Marks{Silent: true}}
	case left < timing.InquiryPause*3/2:
		return f.ask(AskLater, left, cause)
	}
	return f.ask(Continue, 0, cause)
}

// repeatTime is how long a power method usually takes to fail if its device answers queries.
const repeatTime = 30 * time.Second

// awaitsWatchdog keeps asking while fence_watchdog waits. A fence device can answer late, as after a power change.
// A power method that has failed is repeated by the same rule as at first, unless that could delay the watchdog's result.
func (f Facts) awaitsWatchdog(t Trigger) Plan {
	if t == FoundOff && f.AsksFirst {
		return Plan{Step: FenceLater}
	}
	answered := t == DeviceAnswers || t == NodeAnswers || t == NoAnswer
	if !f.PowerFailed || !answered || f.SinceLoss+repeatTime >= f.SelfFence {
		return Plan{}
	}
	if t == DeviceAnswers && f.Silent && f.SilentFor >= f.Conf.Grace() {
		return Plan{Step: FenceLater, Marks: Marks{Silent: true}}
	}
	return Plan{Step: Continue, Marks: Marks{Silent: t == DeviceAnswers}, Wait: Wait{Cause: MayBeRunning, AfterLoss: f.SelfFence}}
}
