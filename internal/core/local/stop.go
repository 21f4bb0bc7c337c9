package local

import (
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// StopContext is what the executor needs to know about a stop, beyond the manager's action.
type StopContext struct {
	// Hung is the sample that has proven the guest hung, or zero.
	Hung cluster.GuestSample
	// Cause is the reason for a hard stop, for the history.
	Cause string
	// Elsewhere is set if another node may be running the service too.
	Elsewhere bool
}

// CauseRequested is the StopContext.Cause of clusvcadm --force-off.
const CauseRequested = "an administrator has asked for it"

func (c *Core) stopContext(a rgmanager.Stop) StopContext {
	m := c.replica.Manager()
	if m == nil || m.Services[a.Service] == nil {
		return StopContext{Cause: "this node is not part of a quorum"}
	}
	about := StopContext{Hung: c.hungSample(a.Service), Elsewhere: len(m.MayRunOn(a.Service).Without(c.local)) > 0}
	switch job := m.Services[a.Service].Job; {
	case !a.Hard:
	case a.Forced:
		about.Cause = CauseRequested
	case a.Guarded && job != nil:
		about.Cause = job.Why.String()
	case m.FabricFenced(c.local):
		about.Cause = "this node has been fenced from its storage"
	case c.isolation.stopping:
		about.Cause = "corosync delivers no messages"
	default:
		about.Cause = "this node is not part of a quorum"
	}
	return about
}

// StopsMayWait reports whether this node's requested stops may outlast their timeout. Most probes wait for them, and
// the cluster for those.
func (c *Core) StopsMayWait() bool {
	m := c.replica.Manager()
	delaysProbe := c.probing != nil && !c.probesBesideStops()
	return m != nil && !c.leaving && !delaysProbe && !m.AwaitsStops(c.local)
}

// queueStop queues a stop. A hard one does not wait for the current task of its service.
func (c *Core) queueStop(a rgmanager.Stop) {
	if a.Hard && c.Disarmed() {
		return
	}
	if under := c.work[a.Service]; a.Hard && len(under) > 0 && c.withdraw(under[0]) {
		c.next(under[0])
	}
	if under := c.work[a.Service]; a.Hard && len(under) > 0 { // interrupt the running task
		c.emit(Cancel{Task: under[0]})
		if polite, ok := under[0].Action.(rgmanager.Stop); ok {
			if under[0].replaced = true; !a.Forced { // a forced stop has a job of its own
				a.Op = polite.Op
			}
		}
	}
	c.queue(c.task(a, a.Service))
}
