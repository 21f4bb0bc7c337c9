package local

import (
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// StopContext is what the executor needs to know about a stop, beyond the manager's action.
type StopContext struct {
	// Cause is the reason for a hard stop, for the history.
	Cause string
	// Elsewhere is set if another node may be running the service too.
	Elsewhere bool
}

func (c *Core) stopContext(a rgmanager.Stop) StopContext {
	m := c.replica.Manager()
	if m == nil || m.Services[a.Service] == nil {
		return StopContext{Cause: "this node is not part of a quorum"}
	}
	about := StopContext{Elsewhere: len(m.MayRunOn(a.Service).Without(c.local)) > 0}
	switch job := m.Services[a.Service].Job; {
	case !a.Hard:
	case a.Guarded && job != nil:
		about.Cause = job.Why.String()
	case m.CutOff(c.local):
		about.Cause = "this node has been fenced from its storage"
	case c.isolation.stopping:
		about.Cause = "corosync delivers no messages"
	default:
		about.Cause = "this node is not part of a quorum"
	}
	return about
}

// recordWatchdogKill adds a VM that the watchdog process has killed to this node's history. libvirt reports such a
// VM as crashed, or as failed if it is transient.
func (c *Core) recordWatchdogKill(service string, vm cluster.VM) {
	killed := !vm.Running && (vm.Reason == "crashed" || vm.Reason == "failed")
	unfed := !c.Feeds(c.now) && c.now.Sub(c.replica.LastHeard(c.local)) >= c.timeouts().VMKill
	if at := c.now.UnixMilli(); killed && unfed {
		c.emit(rgmanager.History{Entry: cluster.Entry{Began: at, Ended: at, Service: service, What: "destroy", From: c.local,
			Reason: "forced power-off: the watchdog was not fed, because cmand received no messages from corosync"}})
	}
}
