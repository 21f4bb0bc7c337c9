package local

import (
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// readyInterval is the time between two probes of the booting guests.
const readyInterval = 500 * time.Millisecond

// overdueRounds is the number of those intervals between two probes of a guest that has missed its ready_timeout.
const overdueRounds = 20

// ProbeReady is the task that finds out whether a booting guest is ready. Its result is rgmanager.Done.
type ProbeReady struct{ Report rgmanager.GuestReady }

// Node returns the node that runs the task.
func (a ProbeReady) Node() cluster.NodeID { return a.Report.Node }
func (a ProbeReady) String() string       { return "probe readiness of " + a.Report.Service }

// bootProbe is the state of those probes for one start of a VM.
type bootProbe struct {
	running  bool
	failures int
	skipped  int // rounds since the last probe
}

// probeBooting probes the guests whose readiness the cluster awaits, and schedules the next round if there are any.
func (c *Core) probeBooting() {
	m := c.replica.Manager()
	if m == nil {
		return
	}
	before := c.booting
	c.booting = nil
	for _, name := range m.ProbedGuests(c.local) {
		report, awaited := m.AwaitedReady(name)
		if !awaited {
			continue
		}
		if c.booting == nil {
			c.booting, c.readyAt = map[rgmanager.GuestReady]bootProbe{}, c.now.Add(readyInterval)
		}
		probe := before[report]
		probe.skipped++
		if due := !m.Services[name].Unready || probe.skipped >= overdueRounds; due && !probe.running {
			probe.running = true
			c.start(c.task(ProbeReady{report}, ""))
		}
		c.booting[report] = probe
	}
}

// followBooting begins the probes when a guest has started, also under an earlier cmand.
func (c *Core) followBooting() {
	if c.readyAt.IsZero() {
		c.probeBooting()
	}
}

func (c *Core) readyProbed(a ProbeReady, ev rgmanager.Event) {
	const logEvery = int(time.Minute / readyInterval)
	probe, current := c.booting[a.Report]
	if !current {
		return
	}
	if end, ok := ev.(rgmanager.Done); ok && end.Error == "" {
		c.multicast(a.Report)
	} else if probe.failures++; probe.failures%logEvery == 1 {
		c.log(LevelInfo, "not ready yet", "service", a.Report.Service, "reason", c.Conf().Secrets.Redact(end.Error))
	}
	c.booting[a.Report] = bootProbe{failures: probe.failures}
}
