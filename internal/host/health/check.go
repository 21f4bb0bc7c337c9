package health

import (
	"context"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

const (
	checkInterval = 10 * time.Minute // interval between checks of all VMs
	checkDelay    = 2 * time.Second  // delay that collects a burst of changes into one check
	checkTimeout  = time.Minute      // time limit for checking one batch
	checkBatch    = 200              // VMs per request, which bounds the memory of cmand and cmand-probe
	retryInterval = time.Minute      // recheck interval for VMs with problems; grows by this much per checkBatch such VMs
)

// vm is the latest result of the check of one VM or <service>.
type vm struct {
	svc         conf.Service
	problems    readiness.Problems // only the problems whose severity is reported to other nodes
	uses        []readiness.Target
	devices     []string // see readiness.Report.Devices
	facts       *cluster.ServiceFacts
	passthrough bool   // the guest sees the host's CPU
	retry       bool   // check again later: the VM has a problem, or one of its requirements was not checked
	unfinished  bool   // the check ended early
	checked     bool   // some check has reached its end
	suspected   bool   // a failure was seen once, and a second check must confirm it
	check       uint64 // sequence number of the check that gave this result; 0 before the first
}

// Recheck schedules a check of a VM, such as vm:web. It does not block.
func (m *Monitor) Recheck(service string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.due[service] = true
	wait.Wake(m.wake)
}

// RecheckAll schedules a check of all VMs. It does not block.
func (m *Monitor) RecheckAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checkAll = true
	wait.Wake(m.wake)
}

func (m *Monitor) recheckWhere(wanted func(*vm) bool) {
	for _, svc := range m.selectVMs(wanted) {
		m.Recheck(svc.FullName())
	}
}

// failsAlone reports whether the check of a VM has found a fault that the periodic probes miss, such
// as I/O errors in one file on a working mount. Such a VM is rechecked every probeInterval.
func (m *Monitor) failsAlone(v *vm) bool {
	return slices.ContainsFunc(v.problems, func(p readiness.Problem) bool { return isFailing(p) && !m.probeCovers(p) })
}

func isFailing(p readiness.Problem) bool { return p.Severity == cluster.Failing }

// runChecks checks VMs when they are due, until ctx is canceled.
func (m *Monitor) runChecks(ctx context.Context) {
	m.RecheckAll()
	m.checkDue(ctx)
	go m.awaitFirstProbes()
	periodic := time.NewTicker(checkInterval)
	defer periodic.Stop()
	var retry, due <-chan time.Time
	for {
		if n := len(m.selectVMs(func(v *vm) bool { return v.retry })); n > 0 && retry == nil {
			retry = time.After(retryInterval * time.Duration(1+n/checkBatch))
		}
		select {
		case <-ctx.Done():
			return
		case <-periodic.C:
			m.RecheckAll()
		case <-retry:
			retry = nil
			m.recheckWhere(func(v *vm) bool { return v.retry })
		case <-m.wake:
			// Forget removed VMs at once, so that a VM that is added again inherits no result on some nodes only.
			_ = m.configure(ctx) // it fails only when the daemon stops
			if due == nil {
				due = time.After(checkDelay)
			}
		case <-due:
			due = nil
			m.checkDue(ctx)
		}
	}
}

func (m *Monitor) checkDue(ctx context.Context) {
	m.mu.Lock()
	all, due := m.checkAll, m.due
	m.checkAll, m.due = false, map[string]bool{}
	m.mu.Unlock()
	if m.configure(ctx) != nil {
		return
	}
	m.checkVMs(ctx, func(v *vm) bool { return all || due[v.svc.FullName()] })
}

func (m *Monitor) checkVMs(ctx context.Context, wanted func(*vm) bool) {
	for batch := range slices.Chunk(m.selectVMs(wanted), checkBatch) {
		if _, err := m.check(ctx, readiness.Request{VMs: batch, Timeout: checkTimeout}, true); err != nil && ctx.Err() == nil {
			m.o.Log.Warn("cannot check whether VMs can start on this node; run cmand doctor", "err", err)
		}
	}
}

// configure updates the set of monitored VMs from the active configuration.
func (m *Monitor) configure(ctx context.Context) error {
	m.configuring <- struct{}{}
	defer func() { <-m.configuring }()
	c, err := m.o.Cluster.ActiveConfig(ctx)
	m.mu.Lock()
	known := c == m.conf
	m.mu.Unlock()
	if err != nil || known {
		return err
	}
	m.update(ctx, func() {
		before := m.vms
		m.conf, m.pinned, m.vms = c, readiness.Pinned(c), map[string]*vm{}
		for _, svc := range readiness.ServicesOf(c, m.o.Node) {
			v := before[svc.FullName()]
			if v == nil {
				v = &vm{}
			}
			v.svc, m.vms[svc.FullName()] = svc, v
		}
		m.assignNeeds()
	})
	return nil
}

// selectVMs returns the VMs of this node that match the given filter, sorted by name.
func (m *Monitor) selectVMs(wanted func(*vm) bool) (selected []conf.Service) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.vms {
		if wanted(v) {
			selected = append(selected, v.svc)
		}
	}
	slices.SortFunc(selected, func(a, b conf.Service) int { return strings.Compare(a.Name, b.Name) })
	return selected
}

// check runs one check and stores the results, unless the request describes running VMs
// (Request.Live or Guests). If `damped` is set, a new failure of a VM is stored only after a second check confirms it.
func (m *Monitor) check(ctx context.Context, req readiness.Request, damped bool) (readiness.Report, error) {
	if len(req.VMs) == 0 || m.o.Prober == nil {
		return readiness.Report{}, nil
	}
	if m.o.Text != nil && slices.ContainsFunc(req.VMs, func(svc conf.Service) bool { return svc.VM == nil }) {
		req.Config = m.o.Text(ctx)
	}
	m.mu.Lock()
	m.checks++
	number := m.checks
	req.Pinned, req.Overdue = m.pinned, m.overdue(req.VMs)
	for id, n := range m.needs {
		if n.hangs() {
			req.Hung = append(req.Hung, id)
		}
	}
	m.mu.Unlock()
	report, err := m.o.Prober.Check(ctx, req)
	if req.Live != "" || len(req.Guests) > 0 {
		return report, err
	}
	m.update(ctx, func() {
		for _, svc := range req.VMs {
			v, found := m.vms[svc.FullName()], report.Problems[svc.FullName()]
			switch {
			case v == nil || v.check > number:
				// The VM was removed, or a newer check has already stored its result.
			case err != nil:
				v.retry = true
			case damped && v.beginsToFail(found) && !v.suspected:
				v.suspected, m.due[svc.FullName()] = true, true
				wait.Wake(m.wake)
			default:
				v.check, v.suspected = number, false
				v.take(found, report.Uses[svc.FullName()])
				if !v.unfinished {
					v.devices = report.Devices[svc.FullName()]
				}
				v.passthrough = report.Passthrough[svc.FullName()] || v.passthrough && v.unfinished
				if facts, checked := report.Services[svc.FullName()]; checked {
					v.facts, v.retry = &facts, true // no event announces a change of its scripts or accounts
				}
			}
		}
		if err == nil {
			m.hooks, m.cpu = report.Hooks, report.CPU
			m.assignNeeds()
		}
		if report.Features != nil {
			m.features = report.Features
		}
		if err == nil && number > m.wiring.check {
			m.wiring.take(number, report)
		}
	})
	return report, err
}

// overdue returns readiness.Request.Overdue.
func (m *Monitor) overdue(vms []conf.Service) map[string][]cluster.Need {
	needs := map[string][]cluster.Need{}
	for id, n := range m.needs {
		for _, svc := range vms {
			if n.problem != nil && svc.VM != nil && svc.VM.FaultTimeout > 0 && time.Since(n.since) >= svc.VM.FaultTimeout {
				needs[svc.FullName()] = append(needs[svc.FullName()], id)
			}
		}
	}
	return needs
}

// abandons reports whether the VM has only CD images on a need, and does without them.
func (v *vm) abandons(id cluster.Need) bool {
	return slices.ContainsFunc(v.uses, func(t readiness.Target) bool { return t.Need == id && len(t.Abandoned) > 0 })
}

func (v *vm) beginsToFail(found readiness.Problems) bool {
	return v.check > 0 && slices.ContainsFunc(found, isFailing) && !slices.ContainsFunc(v.problems, isFailing)
}

// take stores the results of a check. A need (a requirement of the VM, such as a mount) that the check
// could not evaluate keeps its previous result.
func (v *vm) take(found readiness.Problems, uses []readiness.Target) {
	unknown, unfinished := map[cluster.Need]bool{}, false
	var problems readiness.Problems
	for _, p := range found {
		switch {
		case p.EndedEarly():
			unfinished = true // If libvirtd is the cause, its own probe reports that.
		case p.Severity == cluster.Unknown, p.Severity == cluster.Hung:
			// A hang is not stored here. The periodic probe of the need reports it instead, because only the
			// probe notices when the hang ends.
			unknown[p.Need] = true
		case p.Severity.Replicated():
			problems = append(problems, p)
		}
	}
	for _, old := range v.problems {
		replaced := slices.ContainsFunc(problems, func(p readiness.Problem) bool { return p.Need == old.Need && p.Severity == old.Severity })
		if (unfinished || unknown[old.Need]) && !replaced {
			problems = append(problems, old)
		}
	}
	for _, old := range v.uses {
		if (unfinished || unknown[old.Need]) && !slices.ContainsFunc(uses, func(t readiness.Target) bool { return t.Need == old.Need }) {
			uses = append(slices.Clip(uses), old)
		}
	}
	// An Unshared problem (a disk on local storage) lasts until the VM's definition changes, so it causes no
	// retry.
	mayEnd := func(p readiness.Problem) bool { return p.Severity != cluster.Unshared }
	v.problems, v.uses, v.unfinished, v.checked = problems, uses, unfinished, v.checked || !unfinished
	v.retry = unfinished || len(unknown) > 0 || slices.ContainsFunc(problems, mayEnd)
}
