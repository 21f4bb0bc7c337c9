package local

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// maxChecks is the maximum number of concurrent status checks
// (docs/dev/rhcs/rgmanager.md, "Status checks": status_child_max).
const maxChecks = 5

// suspectInterval is the least time between the checks of a VM whose health is in doubt.
const suspectInterval = 3 * time.Second

// Check is the task that checks the health of a service that should run on this node. If Deep is set, it
// also runs the VM's status_program.
type Check struct {
	On      cluster.NodeID
	Service string
	Deep    bool
	// Suspect is set if a probe of the VM's storage fails. The check then also answers Disks.
	Suspect bool
	Disks   cluster.DiskQuery
}

// Node returns the node that runs the task.
func (a Check) Node() cluster.NodeID { return a.On }

func (a Check) String() string { return "check " + a.Service }

// Checked is the result of a Check.
type Checked struct {
	rgmanager.Event // always nil; the result is never multicast
	Health          cluster.Health
	Err             error
}

// checks is the state of the status checks on this node. Its maps are keyed by service.
type checks struct {
	// offWhileFrozen holds the VMs that have stopped during a freeze or in maintenance mode, as for a cold backup.
	// guest_shutdown does not keep them off.
	offWhileFrozen map[string]bool

	due      []string // services that wait for a check, the least recently checked first
	running  map[string]*Task
	last     map[string]time.Time   // when the latest check began
	graceEnd map[string]time.Time   // until when the recovery of a destroyed VM is delayed; see rebootGrace
	stopped  map[string]bool        // VMs that libvirt has reported as stopped; see confirmStops
	off      map[string]string      // the cluster.Health.Off of the latest failure that this node has reported
	deep     map[string]time.Time   // when the latest check that runs status_program began
	logged   map[string]string      // the problem that was logged last; empty if the service is healthy
	failures map[string][]time.Time // the failures of status_program that __max_failures has tolerated
	silent   map[string]bool        // services whose latest check got no answer
}

func newChecks() checks {
	return checks{offWhileFrozen: map[string]bool{}, off: map[string]string{}, failures: map[string][]time.Time{},
		stopped: map[string]bool{}, graceEnd: map[string]time.Time{}, running: map[string]*Task{}, last: map[string]time.Time{}, deep: map[string]time.Time{}, logged: map[string]string{}, silent: map[string]bool{}}
}

// check returns the next check of a service. The second result is false if no check is due, if one is in
// progress, if the service is frozen or should not run on this node, or in maintenance mode.
func (c *Core) check(name string) (a Check, due bool) {
	if c.paused() {
		return a, false
	}
	m := c.replica.Manager()
	if record, ok := m.Ownership(name); !ok || !record.Started || record.Owner != c.local || m.Services[name].Frozen {
		delete(c.checks.last, name)
		delete(c.checks.deep, name)
		delete(c.checks.logged, name)
		delete(c.checks.silent, name)
		delete(c.checks.failures, name)
		return a, false
	}
	svc := m.Conf().Service(name)
	// A <service> is due at every poll, because each of its resources has its own check interval.
	if svc.VM == nil {
		return Check{On: c.local, Service: name}, c.checks.running[name] == nil
	}
	past := func(last time.Time, interval time.Duration) bool { return !c.now.Before(last.Add(interval)) }
	a = Check{On: c.local, Service: name, Deep: svc.VM.StatusProgram != "" && past(c.checks.deep[name], svc.VM.DeepInterval)}
	interval := svc.VM.StatusInterval
	a.Disks, a.Suspect = m.DiskQuery(name)
	known := m.Services[name].Impairment
	mayChange := known.Fault.OfRequests() || known.Active || known.Discrepancy.Kind != ""
	if inDoubt := a.Suspect || mayChange || c.checks.silent[name]; inDoubt {
		interval = min(interval, suspectInterval)
	}
	return a, c.checks.running[name] == nil && (a.Deep || past(c.checks.last[name], interval))
}

// gather queues the status checks that are due, and starts them up to the limit of maxChecks.
func (c *Core) gather() {
	m := c.replica.Manager()
	if m == nil {
		return
	}
	c.checks.due = c.checks.due[:0]
	for i := range m.Conf().Services {
		name := m.Conf().Services[i].FullName()
		if _, due := c.check(name); due {
			c.checks.due = append(c.checks.due, name)
		}
	}
	slices.SortStableFunc(c.checks.due, func(a, b string) int { return c.checks.last[a].Compare(c.checks.last[b]) })
	c.checkNext()
}

// followSuspects queues the checks that are due for the VMs whose storage has a problem on this node. They cannot
// wait for the next poll.
func (c *Core) followSuspects() {
	for _, p := range c.health.Problems {
		if !p.Need.Kind.IsStorage() {
			continue
		}
		for _, name := range p.Services {
			if c.Conf().Service(name) == nil {
				continue // the report is older than the configuration
			}
			if a, due := c.check(name); due && a.Suspect && !slices.Contains(c.checks.due, name) {
				c.checks.due = append(c.checks.due, name)
			}
		}
	}
	c.checkNext()
}

// followServices starts the checks that are due, unless all services are VMs. Each local <service> is always
// due. A check applies a new configuration to the service, and completes an operation that was interrupted.
func (c *Core) followServices() {
	if hasServices(c.Conf()) {
		c.gather()
	}
}

// recheck puts a service at the front of the queue of checks.
func (c *Core) recheck(name string) {
	delete(c.checks.last, name)
	c.checks.due = slices.Insert(c.checks.due, 0, name)
	c.checkNext()
}

// Doubt makes the status check of a service due at the next poll.
func (c *Core) Doubt(service string) { delete(c.checks.last, service) }

// recheckTroubled checks the services that had a problem. The manager may have lost that report with its state.
func (c *Core) recheckTroubled() {
	for _, name := range slices.Sorted(maps.Keys(c.checks.logged)) {
		if c.checks.logged[name] != "" {
			c.recheck(name)
		}
	}
}

// checkNext starts queued checks until maxChecks are running.
func (c *Core) checkNext() {
	for len(c.checks.due) > 0 && len(c.checks.running) < maxChecks {
		name := c.checks.due[0]
		c.checks.due = c.checks.due[1:]
		a, due := c.check(name)
		if !due {
			continue
		}
		t := c.task(a, "")
		t.records = map[string]rgmanager.Ownership{}
		t.records[name], _ = c.replica.Manager().Ownership(name)
		c.checks.running[name], c.checks.last[name] = t, c.now
		if a.Deep {
			c.checks.deep[name] = c.now
		}
		c.start(t)
	}
}

// checked processes the result of a Check. It multicasts a failure, and logs a problem of a service that
// still runs. A check that returns an error proves nothing, so it is logged and repeated at the next poll.
func (c *Core) checked(t *Task, a Check, end Checked) {
	if c.replica.Manager() == nil || c.checks.running[a.Service] != t {
		return
	}
	delete(c.checks.running, a.Service)
	defer c.checkNext()
	if now, ok := c.replica.Manager().Ownership(a.Service); !ok || now != t.records[a.Service] {
		return // another operation has begun since the check started
	}
	c.checks.silent[a.Service] = end.Err != nil
	if end.Err == nil && end.Health.ProgramFailed && c.toleratesFailure(a.Service) {
		c.log(LevelWarn, "status_program failed, which __max_failures tolerates", "service", a.Service, "state", end.Health.Detail)
		end.Health.OK, end.Health.ProgramFailed, end.Health.Detail, end.Health.Failure = true, false, "", nil
	}
	end.Health = c.withHang(a.Service, c.explainPause(a.Service, end.Health))
	if end.Err == nil && end.Health.OK && end.Health.Partial != c.replica.Manager().Services[a.Service].Partial {
		c.multicast(rgmanager.Partial{Node: c.local, At: c.timestamp(), Service: a.Service, Op: t.records[a.Service].Op, Partial: end.Health.Partial,
			Resources: end.Health.FailedResources, Failure: end.Health.Failure})
	}
	if end.Err == nil && (end.Health.OK || end.Health.ProgramFailed) {
		c.reportFault(a.Service, t.records[a.Service].Op, end.Health)
	}
	if end.Err != nil && mayEndUnseen(c.replica.Manager().Fault(a.Service)) {
		c.reportFault(a.Service, t.records[a.Service].Op, cluster.Health{}) // the guest may work again
	}
	output, text := c.checks.logged[a.Service], cmp.Or(end.Health.Discrepancy.Detail, end.Health.Detail)
	if end.Err != nil {
		text = "status check got no answer: " + end.Err.Error()
	}
	switch {
	case end.Err == nil && !end.Health.OK:
		delete(c.checks.logged, a.Service)
		c.broken(a.Service, t.records[a.Service].Op, end.Health)
		return
	case text == output:
		return
	case text == "" && c.replica.Manager().Resuming(a.Service):
		// Do not log the recovery yet, because the VM has had to be resumed repeatedly after storage errors
		// and may pause again at once.
		return
	case text == "":
		c.log(LevelInfo, "running again", "service", a.Service, "was", output)
	default:
		c.log(LevelWarn, "needs attention", "service", a.Service, "state", text)
	}
	c.checks.logged[a.Service] = text
}

// mayEndUnseen reports whether a fault counts only while checks confirm it.
func mayEndUnseen(fault cluster.Fault) bool { return fault.OfRequests() || fault == cluster.FaultHung }

// toleratesFailure records a failure of a VM's status_program, unless __max_failures has been reached.
func (c *Core) toleratesFailure(service string) bool {
	vm := c.Conf().Service(service).VM
	if vm == nil || vm.FailureExpiry <= 0 {
		return false
	}
	recent := slices.DeleteFunc(c.checks.failures[service], func(t time.Time) bool { return c.now.Sub(t) >= vm.FailureExpiry })
	tolerated := len(recent) < vm.MaxFailures
	if tolerated {
		recent = append(recent, c.now)
	}
	c.checks.failures[service] = recent
	return tolerated
}

// Killed records that the watchdog process has killed a VM. Call it before the result of a check that shows the loss.
func (c *Core) Killed(service string) {
	if m := c.replica.Manager(); m != nil {
		record, _ := m.Ownership(service)
		c.killed[service] = record.Op
	}
}

// broken multicasts that a service has failed on this node, unless its VM may be rebooting.
func (c *Core) broken(service string, op rgmanager.Op, h cluster.Health) {
	why, failure := h.Detail, h.Failure
	if c.awaitReboot(service, h.Off) {
		return
	}
	c.checks.off[service] = h.Off
	if failure == nil {
		failure = &cluster.ResourceFailure{Resource: service, Operation: "status", Code: -1, Output: why}
	}
	killedAt, killed := c.killed[service]
	h.ByGuest = h.ByGuest && !c.checks.offWhileFrozen[service]
	c.multicast(rgmanager.Broken{Node: c.local, At: c.timestamp(), Service: service, Op: op, Reason: why, ProgramFailed: h.ProgramFailed, ByGuest: h.ByGuest, Failure: failure,
		Killed: killed && killedAt == op, ByUpdate: h.ByUpdate})
}

// ReportedOff returns the cluster.Health.Off of the latest failure that this node has reported for a service.
func (c *Core) ReportedOff(service string) string { return c.checks.off[service] }

// hasServices reports whether a configuration has services that are not VMs.
func hasServices(c *conf.Config) bool {
	return slices.ContainsFunc(c.Services, func(s conf.Service) bool { return s.VM == nil })
}
