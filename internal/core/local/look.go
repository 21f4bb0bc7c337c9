package local

import (
	"maps"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

const (
	// lostTime is how long a newly started cmand waits for its first quorum before it stops the services that
	// it finds running.
	lostTime = 30 * time.Second
	// lookPause is how long a node without quorum waits before it checks again for VMs that it could not
	// stop.
	lookPause = 2 * time.Second
)

// Look is the task that finds out what runs on this node. It checks the VM that the field Machine names, or
// all services if that field is empty.
type Look struct {
	On      cluster.NodeID
	Machine string
}

// Node returns the node that runs the task.
func (a Look) Node() cluster.NodeID { return a.On }

func (a Look) String() string { return "look " + a.Machine }

// Looked is the result of a Look.
type Looked struct {
	rgmanager.Event                       // always nil; the result is never multicast
	Machines        map[string]cluster.VM // by name; after an error, only the VMs that libvirt did report
	Services        []string              // the <service>s that may run on this node
	Err             error
}

// Changed processes a notification from libvirt about a VM.
func (c *Core) Changed(now time.Time, ev cluster.VMEvent) []Effect {
	c.begin(now)
	m := c.replica.Manager()
	if m == nil {
		return nil
	}
	if ev.Refresh {
		c.look("")
		return c.end()
	}
	name := "vm:" + ev.VM.Name
	record, ok := m.Record(name)
	if !ok {
		c.followUnwatched(ev.VM)
		return c.end()
	}
	c.touch(name)
	c.refreshRecords()
	if ev.FilesOnly {
		return c.end()
	}
	c.noteDestroyed(name, ev.VM)
	delete(c.checks.stopped, name)
	if !ev.VM.Running {
		c.checks.stopped[name] = true
		// Discard a running Look of this VM, because its result may predate the stop.
		delete(c.looking, ev.VM.Name)
	}
	if record.Started && record.Owner == c.local && !ev.VM.Running || !m.Expects(c.local, name, ev.VM.Running) {
		c.look(ev.VM.Name)
	}
	if ev.VM.Running && (ev.VM.State != "running" || c.checks.said[name] != "") {
		c.recheck(name)
	}
	return c.end()
}

// confirmStops checks the VMs that libvirt has reported as stopped while the cluster still shows them as
// started here. The check is repeated because the first report of a stop is discarded while another operation
// on the VM is in progress. For example, all nodes are probed for a VM that was manually migrated away.
func (c *Core) confirmStops() {
	m := c.replica.Manager()
	if m == nil || c.paused() {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(c.checks.stopped)) {
		record, _ := m.Record(name)
		switch {
		case record.Owner != c.local || m.Services[name].Frozen:
			delete(c.checks.stopped, name)
		case record.Started && !c.now.Before(c.checks.graceEnd[name]):
			c.look(strings.TrimPrefix(name, "vm:"))
		}
	}
}

// look starts a task that finds out whether the named VM runs on this node. An empty name checks all services.
func (c *Core) look(machine string) {
	m := c.replica.Manager()
	if m == nil || c.looking[machine] != nil {
		return
	}
	t := c.task(Look{c.local, machine}, "")
	t.records = map[string]rgmanager.Record{}
	for i := range t.Conf.Services {
		if svc := &t.Conf.Services[i]; machine == "" || svc.VM != nil && machine == svc.Name {
			t.records[svc.FullName()], _ = m.Record(svc.FullName())
		}
	}
	c.looking[machine] = t
	c.start(t)
}

// looked multicasts the differences between the result of a Look and the replicated state. If this node must
// not run services, it stops them instead. It skips services on which an operation has begun since the Look
// started, and VMs that libvirt failed to report.
func (c *Core) looked(t *Task, seen Looked) {
	m := c.replica.Manager()
	if m == nil {
		return
	}
	c.checkRecords(seen.Machines)
	if seen.Err != nil {
		c.lookAgain()
		c.log(LevelWarn, "status check got no answer", "service", t.Action.(Look).Machine, "err", seen.Err)
	}
	for i := range t.Conf.Services {
		svc := &t.Conf.Services[i]
		name := svc.FullName()
		before, asked := t.records[name]
		machine, found := seen.Machines[svc.Name]
		if svc.VM != nil && seen.Err != nil && !found {
			continue
		}
		if now, ok := m.Record(name); !asked || !ok || now.Op != before.Op {
			continue
		}
		if svc.VM == nil {
			machine = cluster.VM{Running: slices.Contains(seen.Services, name)}
		}
		// Only a Look at this one VM overrides a reported stop, because a Look at all VMs may predate the
		// stop.
		if machine.Running && t.Action.(Look).Machine != "" {
			delete(c.checks.stopped, name)
		}
		lost := !c.lostAt.IsZero() && (c.hadQuorum || c.now.Sub(c.lostAt) > lostTime)
		isolated := c.isolation.stopping && svc.VM == nil
		if machine.Running && (lost || isolated || m.CutOff(c.local)) {
			// This node must not run the service, and an earlier stop may have failed, so stop it again.
			if len(c.work[name]) == 0 { // if the service has a task, a stop is already queued
				c.execute(rgmanager.Stop{On: c.local, Service: name, Hard: true})
			}
			continue
		}
		switch {
		case before.Started && before.Owner == c.local && !machine.Running:
			if c.paused() {
				continue
			}
			reason := "undefined"
			if svc.VM == nil {
				reason = "none of its resources were started on this node"
			}
			if machine.State != "" {
				reason = machine.State + ", " + machine.Reason
			}
			c.broken(name, before.Op, cluster.Health{Detail: reason})
		case machine.Incoming():
			// The VM is migrating to this node and does not run here yet.
		case !m.Expects(c.local, name, machine.Running):
			c.multicast(rgmanager.Sighted{Node: c.local, At: c.stamp(), Service: name, Running: machine.Running})
		}
	}
}

// lookAgain schedules another check for services that still run on this node, if the node has no quorum.
func (c *Core) lookAgain() {
	if !c.lostAt.IsZero() && c.lookAt.IsZero() {
		c.lookAt = c.now.Add(lookPause)
	}
}
