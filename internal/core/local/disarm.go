package local

import (
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/conf"
)

// A node disarms its watchdog only if it runs nothing, or after a quorum has stored that it has none (I26). A node
// that leaves without that permission shuts down what it still runs, because the watchdog would kill it.

// disarming is the part of a departure that concerns the watchdog.
type disarming struct {
	permitted bool
	swept     bool  // the search for running services has begun
	sweep     *Task // that search, until it ends
	unheard   bool  // it ended before the node could announce its departure
}

// MayDisarm reports whether the node may disarm its watchdog although services run on it.
func (c *Core) MayDisarm() bool { return c.disarming.permitted || c.Disarmed() }

// permitDisarming also keeps this cmand from announcing its watchdog again, should it rejoin before it exits.
func (c *Core) permitDisarming() {
	c.disarming.permitted = true
	c.replica.WithdrawWatchdog()
}

func (c *Core) staysArmed() bool { return len(c.Conf().Nodes) > 1 && !c.MayDisarm() }

// awaitSweep reports whether a departure waits for a search for services that the watchdog or the shutdown of
// the host would kill. A node that neither feeds its watchdog nor has outage_timeout has no time for a shutdown.
func (c *Core) awaitSweep() bool {
	m, d := c.replica.Manager(), &c.disarming
	mayLeaveServices := m != nil && (!m.Quorate || m.LeavesBehind(c.local) || c.hostShutdown && len(m.Unwatched) > 0)
	if mayLeaveServices && !d.swept && (c.staysArmed() || c.hostShutdown) && (c.Feeds(c.now) || c.Keeps(c.now)) {
		d.swept, d.sweep = true, c.task(Poll{On: c.local}, "")
		d.sweep.Conf = c.sweptConf()
		c.start(d.sweep)
	}
	return d.sweep != nil
}

// sweptConf returns the services that a departure looks for. A host shutdown includes the VMs that have left
// cluster.conf, because a failure can have interrupted their stop.
func (c *Core) sweptConf() *conf.Config {
	m, swept := c.replica.Manager(), *c.Conf()
	if m == nil || !c.hostShutdown {
		return &swept
	}
	for _, full := range slices.Sorted(maps.Keys(m.Unwatched)) {
		if name, isVM := strings.CutPrefix(full, "vm:"); isVM && swept.Service(full) == nil {
			swept.Services = append(slices.Clip(swept.Services), conf.Service{Type: "vm", Name: name, VM: &conf.VM{}})
		}
	}
	return &swept
}

// swept stops the services that the search has found, and continues the departure.
func (c *Core) swept(seen Polled) {
	c.disarming.sweep = nil
	if m := c.replica.Manager(); m != nil && m.Quorate && !m.Released(c.local) && !c.overdue && c.unsaved == nil {
		c.disarming.swept = false // a quorum has formed, and empties this node
		return
	}
	why := "no quorum has stored that this node disarms its watchdog"
	if !c.staysArmed() {
		why = "the host is shutting down"
	}
	c.disarming.unheard = c.unsaved != nil
	c.holdStill() // a deferred order would block the stop
	swept := c.sweptConf()
	for _, svc := range swept.Services {
		name := svc.FullName()
		runs := svc.VM != nil && seen.VMs[svc.Name].Running || slices.Contains(seen.Services, name)
		if doomed := c.staysArmed() || c.hostShutdown && svc.VM != nil; runs && doomed {
			c.log(LevelWarn, "shutting the service down before cmand exits, because "+why, "service", name)
			stop := c.task(rgmanager.Stop{On: c.local, Service: name}, name)
			stop.Conf = swept
			c.queue(stop)
		}
	}
	c.depart()
	c.left = -1 // the stops get their whole timeout
	c.setLeaveDeadline()
}
