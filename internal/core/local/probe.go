package local

import (
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

const (
	// probePause is the time before a failed probe is repeated.
	probePause = 2 * time.Second
	// libvirtDelay is how long the other members wait for the libvirtd of a joining node, which may be starting.
	libvirtDelay = 15 * time.Second
)

// probe starts the manager's latest query of which services this node runs, once no task remains that could
// start or stop a service.
func (c *Core) probe() {
	awaited := func(key string) bool {
		return key != configKey && key != unfenceKey && !(c.probesBesideStops() && onlyStopsGuest(c.work[key]))
	}
	if t := c.probing; t != nil && !t.begun && !slices.ContainsFunc(slices.Collect(maps.Keys(c.work)), awaited) {
		c.start(t)
	}
}

func (c *Core) probesBesideStops() bool {
	return c.probing != nil && c.probing.Action.(rgmanager.Probe).BesideStops
}

// onlyStopsGuest reports whether the queue of a service has nothing but the requested stop of a VM.
func onlyStopsGuest(tasks []*Task) bool {
	stop, ok := tasks[0].Action.(rgmanager.Stop)
	return ok && len(tasks) == 1 && stop.Requested && !cluster.IsTree(stop.Service)
}

// orderProbe replaces the probe. One that follows an answer without libvirtd continues the wait for that libvirtd.
func (c *Core) orderProbe(a rgmanager.Probe) {
	c.probing, c.probedAt = c.task(a, ""), c.now
	if m := c.replica.Manager(); m != nil && m.OmittedVMs(c.local) {
		c.repeatProbe()
		return
	}
	c.askedAt = c.now
	c.probe()
}

// repeatProbe repeats a probe that has failed. If libvirtd stays silent, the process table answers instead.
func (c *Core) repeatProbe() {
	a, m := c.probing.Action.(rgmanager.Probe), c.replica.Manager()
	if overdue := c.now.Sub(c.askedAt) >= libvirtDelay; overdue && m != nil && m.MayOmitVMs(c.local) {
		a.VMsOptional, a.ByProcess = true, true
	}
	c.probing.Action, c.probing.begun = a, false
	c.probe()
}

// endProbe processes the result of a probe, and reports whether the members need it.
func (c *Core) endProbe(t *Task, a rgmanager.Probe, ev rgmanager.Event) bool {
	probed, answered := ev.(rgmanager.Probed)
	switch {
	case c.probing != t: // a newer probe or a new manager has superseded it
		return false
	case !answered || a.ByProcess && c.replica.Manager().Repeats(c.local, probed):
		c.probeAt = c.now.Add(probePause)
		return false
	}
	c.probing, c.found, c.probedOp, c.probedAt = nil, slices.Clone(probed.Running), a.Op, c.now
	c.presumed = probed.Starting
	if probed.VMsUnknown {
		c.probedOp = rgmanager.Op{}
	}
	// Send the health report before the probe result, so that the manager has it when it first places services.
	c.healthSentAt = time.Time{}
	c.syncHealth()
	return true
}

// SwitchManager sets what this node's probes say about its rgmanager. A request with rgmanager.ManagerSwitched must follow.
func (c *Core) SwitchManager(stopped bool) { c.self.ManagerStopped = stopped }
