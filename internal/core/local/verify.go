package local

import (
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// A fence agent can report success while the victim keeps running, for example when it is
// configured with the wrong outlet. The manager detects the false success if the victim is a member.
// For a victim outside the membership, the fencing node holds the result back until the
// victim stops sending on the cluster network. With a witness, its heartbeats there must end too.
//
// The power-off of an unproven device (rgmanager/unproven.go) counts if it has ended such heartbeats. Otherwise the
// result waits for the victim's short lease, if that has one.

// CheckReachable checks whether the victim of a fence operation sends packets.
type CheckReachable struct {
	rgmanager.Fence
	ReadsWitness bool              // the victim must also stop writing to the witness
	WasSilent    bool              // the victim sent no packets when the agent began
	result       *rgmanager.Fenced // the success that is held back; nil while the agent runs
	deadline     time.Time         // when the victim must have stopped sending
}

// AfterAgent reports whether the fence agent has already reported success.
func (a CheckReachable) AfterAgent() bool { return a.result != nil }

func (a CheckReachable) String() string { return fmt.Sprintf("listen for node %d", a.Victim) }

// ReachabilityChecked is the result of a CheckReachable.
type ReachabilityChecked struct {
	rgmanager.Event   // always nil; the result is never multicast
	Member, Reachable bool
	Err               error
	Pulse             cluster.Pulse
}

func (c *Core) beginFence(a rgmanager.Fence) {
	a.SelfFence, a.Outage = c.remainingWait(a.Victim, a.SelfFence), c.remainingWait(a.Victim, a.Outage)
	c.endInquiry(a.Victim)
	c.runFence(a)
}

// runFence runs a fence method. It checks for packets from the victim while the agent runs, because a dead
// node may boot again before a slow agent returns. Fabric fencing is not verified this way, because its
// victim keeps running.
func (c *Core) runFence(a rgmanager.Fence) {
	t := c.task(a, "")
	t.unverified = !a.Fabric
	c.fencing[a.Op] = t
	c.start(t)
	if t.unverified {
		c.start(c.task(CheckReachable{Fence: a, ReadsWitness: endsPulse(t.Conf, a)}, ""))
	}
}

// endsPulse reports whether a fence method must end the victim's heartbeats on a witness. A watchdog may only kill
// the VMs.
func endsPulse(c *conf.Config, a rgmanager.Fence) bool {
	n := c.NodeByID(a.Victim)
	return c.HasWitness() && n != nil && a.Method < len(n.Fence) && c.KindOf(n.Fence[a.Method]) == conf.FencePower
}

// holdForVerification reports whether the result of a fence method is a success that must be
// verified first, and begins the verification.
func (c *Core) holdForVerification(t *Task, a rgmanager.Fence, ev rgmanager.Event) bool {
	result, ok := ev.(rgmanager.Fenced)
	readsWitness := ok && !result.Witnessed && endsPulse(t.Conf, a)
	if settled := !t.unverified && !readsWitness; !ok || result.Error != "" || settled || c.fencing[a.Op] != t {
		return false
	}
	c.start(c.task(CheckReachable{Fence: a, ReadsWitness: readsWitness, WasSilent: !t.unverified, result: &result, deadline: c.now.Add(c.timeouts().Confirm)}, ""))
	return true
}

// listened handles the result of a CheckReachable. An error from corosync never counts as proof that the victim has
// stopped sending.
func (c *Core) listened(a CheckReachable, l ReachabilityChecked) {
	t := c.fencing[a.Op]
	if t == nil {
		return // the fence operation was cancelled
	}
	if a.result == nil {
		t.unverified, t.pulse = l.Err != nil || l.Reachable, l.Pulse
		return
	}
	result := *a.result
	if mayRunOutside := l.Err != nil || l.Reachable && !l.Member; mayRunOutside || l.Pulse.Continues(t.pulse) {
		if !l.Pulse.Overdue(c.now, a.deadline) {
			c.start(c.task(a, ""))
			return
		}
		if result.Witnessed && endsPulse(t.Conf, a.Fence) { // The witness would interrupt the agent in each round.
			a.Witness = false
			c.runFence(a.Fence)
			return
		}
		result.Error = "the agent reported success, but the node still answers on the cluster network"
		if l.Err != nil {
			result.Error = "the agent reported success, but that cannot be verified: " + l.Err.Error()
		} else if !mayRunOutside {
			result.Error = cluster.StillWrites
		}
		if result.Attempts = slices.Clone(result.Attempts); len(result.Attempts) > 0 {
			result.Attempts[len(result.Attempts)-1].Error = result.Error
		}
		c.log(LevelWarn, "fencing failed", "node", a.Victim, "err", result.Error)
	}
	switch doubted := result.Error == "" && a.AsksFirst && !result.WasOff; {
	case !doubted:
	case l.Pulse.Interrupted(t.pulse):
		result.WasOff = true
	case a.Witness && l.Pulse.Ended:
		result.Witnessed = true
	case a.Witness && l.Pulse.Leased:
		c.start(c.task(a, ""))
		return
	}
	delete(c.fencing, a.Op)
	c.multicast(c.withOrigin(a.Fence, result))
}
