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
	// pollInterval is how long a node without quorum waits before it checks again for VMs that it could not
	// stop.
	pollInterval = 2 * time.Second
)

// Poll is the task that finds out what runs on this node. It checks the VM that the field VM names, or
// all services if that field is empty.
type Poll struct {
	On cluster.NodeID
	VM string
}

// Node returns the node that runs the task.
func (a Poll) Node() cluster.NodeID { return a.On }

func (a Poll) String() string { return "look " + a.VM }

// Polled is the result of a Poll.
type Polled struct {
	rgmanager.Event                       // always nil; the result is never multicast
	VMs             map[string]cluster.VM // by name; after an error, only the VMs that libvirt did report
	Services        []string              // the <service>s that may run on this node
	Emigrated       []string              // the services whose VM another tool has migrated off this node
	ShutDown        []string              // the services with guest_shutdown="disable" whose guest has powered itself off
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
		c.poll("")
		return c.end()
	}
	name := "vm:" + ev.VM.Name
	record, ok := m.Ownership(name)
	if !ok {
		c.followUnwatched(ev.VM)
		return c.end()
	}
	c.touch(name)
	c.refreshRecords()
	if ev.FilesOnly {
		return c.end()
	}
	c.found = slices.DeleteFunc(c.found, func(found string) bool { return found == name })
	if ev.VM.Running {
		c.found = slices.Sorted(slices.Values(append(c.found, name)))
	}
	c.noteDestroyed(name, ev.VM)
	delete(c.checks.stopped, name)
	if !ev.VM.Running {
		c.checks.stopped[name] = true
		// Discard a running Poll of this VM, because its result may predate the stop.
		delete(c.polling, ev.VM.Name)
	}
	if record.Started && record.Owner == c.local && !ev.VM.Running || !m.Expects(c.local, name, ev.VM.Running) {
		c.poll(ev.VM.Name)
	}
	if ev.VM.Running && (ev.VM.State != "running" || c.checks.logged[name] != "") {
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
		record, _ := m.Ownership(name)
		switch {
		case record.Owner != c.local || m.Services[name].Frozen:
			delete(c.checks.stopped, name)
		case record.Started && !c.now.Before(c.checks.graceEnd[name]):
			c.poll(strings.TrimPrefix(name, "vm:"))
		}
	}
}

// poll starts a task that finds out whether the named VM runs on this node. An empty name checks all services.
func (c *Core) poll(name string) {
	m := c.replica.Manager()
	if m == nil || c.polling[name] != nil {
		return
	}
	t := c.task(Poll{c.local, name}, "")
	t.records = map[string]rgmanager.Ownership{}
	for i := range t.Conf.Services {
		if svc := &t.Conf.Services[i]; name == "" || svc.VM != nil && name == svc.Name {
			t.records[svc.FullName()], _ = m.Ownership(svc.FullName())
		}
	}
	c.polling[name] = t
	c.start(t)
}

// polled multicasts the differences between the result of a Poll and the replicated state. If this node must
// not run services, it stops them instead. It skips services on which an operation has begun since the Poll
// started, and VMs that libvirt failed to report.
func (c *Core) polled(t *Task, seen Polled) {
	m := c.replica.Manager()
	if m == nil {
		return
	}
	c.checkRecords(seen.VMs)
	if seen.Err != nil {
		c.pollAgain()
		c.log(LevelWarn, "status check got no answer", "service", t.Action.(Poll).VM, "err", seen.Err)
	}
	for i := range t.Conf.Services {
		svc := &t.Conf.Services[i]
		name := svc.FullName()
		before, asked := t.records[name]
		vm, found := seen.VMs[svc.Name]
		if svc.VM != nil && seen.Err != nil && !found {
			continue
		}
		if now, ok := m.Ownership(name); !asked || !ok || now.Op != before.Op {
			continue
		}
		if svc.VM == nil {
			vm = cluster.VM{Running: slices.Contains(seen.Services, name)}
		}
		// Only a Poll at this one VM overrides a reported stop, because a Poll at all VMs may predate the
		// stop.
		if vm.Running && t.Action.(Poll).VM != "" {
			delete(c.checks.stopped, name)
		}
		if !slices.Contains(seen.ShutDown, name) {
			delete(c.checks.offWhileFrozen, name)
		} else if m.Services[name].Frozen || c.paused() {
			c.checks.offWhileFrozen[name] = true
		}
		lost := !c.lostAt.IsZero() && !c.Keeps(c.now) && (c.hadQuorum || !c.outage.until.IsZero() || c.now.Sub(c.lostAt) > lostTime)
		isolated := c.isolation.stopping && svc.VM == nil
		if vm.Running && (lost || isolated || m.FabricFenced(c.local)) {
			// This node must not run the service, and an earlier stop may have failed, so stop it again.
			if len(c.work[name]) == 0 { // if the service has a task, a stop is already queued
				c.execute(rgmanager.Stop{On: c.local, Service: name, Hard: true})
			}
			continue
		}
		switch {
		case before.Owner == c.local && m.MissesEmigration(name) && slices.Contains(seen.Emigrated, name):
			c.multicast(rgmanager.UnexpectedState{Node: c.local, At: c.timestamp(), Service: name, Emigrated: true})
		case before.Started && before.Owner == c.local && !vm.Running:
			if c.paused() {
				continue
			}
			health := cluster.Health{Detail: "undefined", Off: cluster.Undefined, ByGuest: slices.Contains(seen.ShutDown, name)}
			if svc.VM == nil {
				health.Detail, health.Off = "none of its resources were started on this node", ""
			}
			if vm.State != "" {
				health.Detail, health.Off = vm.State+", "+vm.Reason, vm.Reason
			}
			c.broken(name, before.Op, health)
		case vm.Forgotten() && before.Started && before.Owner == c.local && !m.Services[name].Impairment.Discrepancy.Kind.Forgotten():
			c.recheck(name)
		case vm.InTransition():
			// The VM does not run here yet.
		case !m.Expects(c.local, name, vm.Running):
			c.multicast(rgmanager.UnexpectedState{Node: c.local, At: c.timestamp(), Service: name, Running: vm.Running})
		}
	}
}

// pollAgain schedules another check for services that still run on this node, if the node has no quorum.
func (c *Core) pollAgain() {
	if !c.lostAt.IsZero() && c.pollAt.IsZero() {
		c.pollAt = c.now.Add(pollInterval)
	}
}
