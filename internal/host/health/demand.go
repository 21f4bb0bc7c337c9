package health

import (
	"context"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

// gateTimeout is how long an operation on a VM waits for the VM's storage to respond.
const gateTimeout = 5 * time.Second

// Gate probes the storage of a VM immediately. If any of it hangs, Gate reports that problem to the cluster
// and returns it. It returns nil if the storage responds, even with an error, or cannot be probed.
func (m *Monitor) Gate(ctx context.Context, service string) *cluster.Problem {
	if m.hungStorage(service) == nil && m.configure(ctx) == nil {
		m.probeStorage(ctx, service)
	}
	p := m.hungStorage(service)
	if p != nil {
		m.submit(ctx) // another goroutine may have recorded the problem and not yet submitted it
	}
	return p
}

// AbandonedMedia returns the CD images of a VM that Gate disregards. A start must not touch them.
func (m *Monitor) AbandonedMedia(service string) (images []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v := m.vms[service]; v != nil {
		for _, t := range v.uses {
			images = append(images, t.Abandoned...)
		}
	}
	return images
}

func (m *Monitor) probeStorage(ctx context.Context, service string) {
	m.mu.Lock()
	v := m.vms[service]
	var unchecked readiness.Request
	if v != nil && len(v.uses) == 0 && (v.check == 0 || v.unfinished) {
		unchecked.VMs, unchecked.Timeout = append(unchecked.VMs, v.svc), gateTimeout
	}
	m.mu.Unlock()
	// If the VM's storage is not known yet, this check finds it. The error is ignored, because there is
	// then nothing to probe.
	_, _ = m.check(ctx, unchecked, false)
	m.probeNow(ctx, m.storageOf(service), func(found *readiness.Problem) bool { return severityOf(found) == cluster.Hung })
}

func (m *Monitor) storageOf(service string) (needs []*need) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v := m.vms[service]; v != nil {
		for _, t := range v.uses {
			if n := m.needs[t.Need]; t.Need.Kind.IsStorage() && len(t.Abandoned) == 0 && !slices.Contains(needs, n) {
				needs = append(needs, n)
			}
		}
	}
	return needs
}

// hungStorage returns the problem of the first of a VM's storage needs whose probe hangs.
func (m *Monitor) hungStorage(service string) *cluster.Problem {
	needs := m.storageOf(service)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range needs {
		if n.hangs() {
			return &cluster.Problem{Need: n.target.Need, Cause: n.problem.Cause, Severity: cluster.Hung, Text: m.display(n.problem.Text), Services: []string{service}}
		}
	}
	return nil
}

// probeNow probes needs (what VMs require of the host, such as mounts) in parallel. It records each result for
// which `counts` returns true, without waiting for a second probe to confirm it.
func (m *Monitor) probeNow(ctx context.Context, needs []*need, counts func(found *readiness.Problem) bool) {
	var wg sync.WaitGroup
	for _, n := range needs {
		wg.Go(func() {
			if found, known := m.probe(ctx, n, gateTimeout); known && counts(found) && severityOf(found) != m.severity(n) {
				m.record(ctx, n, found)
				wait.Wake(n.wake)
			}
		})
	}
	wg.Wait()
}

// Question asks a node to check now whether it can run VMs, on behalf of a dry run, a migration or cmand doctor.
type Question struct {
	Services    []string            `json:",omitempty"` // empty means all VMs
	MigrateTo   map[string][]string `json:",omitempty"` // possible migration targets, by service
	Live        string              `json:",omitempty"` // XML of a running VM, checked instead of its definition
	LiveStorage vmrecord.StorageMap `json:",omitempty"` // see readiness.Request
	Guests      []readiness.Guest   `json:",omitempty"` // hardware of running VMs; if set, nothing else is checked
}

// CheckNow probes what the VMs in q require of the host, checks their definitions, and reports this node's
// problems to the cluster. It returns the VMs' problems of all severities. `limit` bounds the total time, of
// which the probes use up to 5 s.
func (m *Monitor) CheckNow(ctx context.Context, q Question, limit time.Duration) (readiness.Report, error) {
	deadline := time.Now().Add(limit)
	if err := m.configure(ctx); err != nil {
		return readiness.Report{}, err
	}
	services := slices.Sorted(slices.Values(q.Services))
	asked := func(service string) bool {
		_, found := slices.BinarySearch(services, service)
		return found || len(services) == 0
	}
	if len(q.Guests) > 0 {
		vms := m.selectVMs(func(v *vm) bool { return asked(v.svc.FullName()) })
		report, err := m.check(ctx, readiness.Request{VMs: vms, Guests: q.Guests, Timeout: time.Until(deadline)}, false)
		return m.reply(report, asked), err
	}
	var storage, others []*need
	m.mu.Lock()
	for id, n := range m.needs {
		switch concerned := len(n.services) == 0 || slices.ContainsFunc(n.services, asked); {
		case !concerned || n.hangs():
			// Skip unrelated needs and hung ones. A hung need already has a blocked probe, which returns as
			// soon as the need recovers.
		case id.Kind.IsStorage():
			storage = append(storage, n)
		default:
			others = append(others, n)
		}
	}
	m.mu.Unlock()
	var wg sync.WaitGroup
	// As in Gate, storage that does not respond within gateTimeout counts as hung.
	wg.Go(func() { m.probeNow(ctx, storage, func(*readiness.Problem) bool { return true }) })
	m.probeNow(ctx, others, func(found *readiness.Problem) bool { return severityOf(found) != cluster.Hung })
	wg.Wait()
	vms := m.selectVMs(func(v *vm) bool { return asked(v.svc.FullName()) })
	report, err := m.check(ctx, readiness.Request{VMs: vms, MigrateTo: q.MigrateTo, Memory: readiness.DirectPaths(vms), Live: q.Live, LiveStorage: q.LiveStorage,
		Timeout: time.Until(deadline)}, false)
	m.probeNow(ctx, m.unmetAmong(report, slices.Concat(storage, others)), func(found *readiness.Problem) bool { return found == nil })
	m.submit(ctx)
	if q.Live != "" && m.neverChecked(vms, report, err) {
		return readiness.Report{Problems: map[string]readiness.Problems{vms[0].FullName(): {readiness.UncheckedDisks}}}, nil
	}
	return m.reply(report, asked), err
}

// unmetAmong returns the unmet needs that a check has found in use and that are not among those just probed. A
// VM begins to use a mount again when that returns, while its last probe still says that it is missing.
func (m *Monitor) unmetAmong(report readiness.Report, probed []*need) (unmet []*need) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, targets := range report.Uses {
		for _, t := range targets {
			if n := m.needs[t.Need]; n != nil && n.problem != nil && !n.hangs() && !slices.Contains(probed, n) && !slices.Contains(unmet, n) {
				unmet = append(unmet, n)
			}
		}
	}
	return unmet
}

// neverChecked reports whether neither the check of a running VM's XML nor any earlier check of that VM has
// reached its end. `report` and `err` are the results of that check.
func (m *Monitor) neverChecked(vms []conf.Service, report readiness.Report, err error) bool {
	if len(vms) != 1 || err == nil && !slices.ContainsFunc(report.Problems[vms[0].FullName()], readiness.Problem.EndedEarly) {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	v := m.vms[vms[0].FullName()]
	return v != nil && !v.checked
}

// reply builds the answer to a Question. It adds the probes' problems to the report of a check, redacts and
// truncates the texts, and removes the suggested commands.
func (m *Monitor) reply(report readiness.Report, asked func(service string) bool) readiness.Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	reply := readiness.Report{HostUUID: report.HostUUID, Hooks: report.Hooks, Problems: map[string]readiness.Problems{}, Guests: report.Guests}
	for service := range m.vms {
		if !asked(service) {
			continue
		}
		problems := slices.DeleteFunc(slices.Clone(report.Problems[service]), m.probeCovers)
		for _, t := range slices.Concat(report.Uses[service], m.o.HostTargets) {
			if n := m.needs[t.Need]; n != nil && n.problem != nil && !slices.Contains(problems, *n.problem) {
				problems = append(problems, *n.problem)
			}
		}
		reply.Portless = append(reply.Portless, usedAmong(report.Portless, report.Uses[service], reply.Portless)...)
		for _, p := range problems {
			p.Text, p.Command = m.display(p.Text), "" // only cmand doctor shows commands
			reply.Problems[service] = append(reply.Problems[service], p)
		}
	}
	return reply
}
