package health

import (
	"context"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	probeInterval = 10 * time.Second // interval between probes of a need that is met
	unmetInterval = 5 * time.Second  // interval between probes of an unmet need
	confirmDelay  = 2 * time.Second  // delay before the probe that must confirm a change
	// probeTimeout is how long a probe may take before its need counts as hung. A busy disk or libvirtd
	// responds well within that time. Including probeInterval, a hang is detected within 30 s.
	probeTimeout = 20 * time.Second
)

// need is the probe state of something that VMs require of this node, such as a mount, a bridge or libvirtd.
// Monitor.mu guards it.
type need struct {
	target   readiness.Target
	services []string           // the VMs that use the need, sorted; empty if the whole node does
	problem  *readiness.Problem // nil if the need is met
	since    time.Time          // when the problem began
	probed   chan struct{}      // closed after the first probe
	wake     chan struct{}      // signaled to run the next probe immediately
	stop     func()
}

func (n *need) hangs() bool { return n.problem != nil && n.problem.Severity == cluster.Hung }

// assignNeeds starts and stops the probes, so that there is one for each need in use.
func (m *Monitor) assignNeeds() {
	wanted, anyVM := map[cluster.Need]*need{}, false
	for _, service := range slices.Sorted(maps.Keys(m.vms)) {
		anyVM = anyVM || !cluster.IsTree(service)
		for _, t := range m.vms[service].uses {
			if wanted[t.Need] == nil {
				wanted[t.Need] = &need{target: t}
			}
			if n := wanted[t.Need]; len(n.services) == 0 || n.services[len(n.services)-1] != service {
				n.services = append(n.services, service)
			}
		}
	}
	for _, t := range m.o.HostTargets {
		if t.Need.Kind != cluster.NeedLibvirt || anyVM {
			wanted[t.Need] = &need{target: t}
		}
	}
	for id, n := range m.needs {
		if wanted[id] == nil {
			n.stop()
			delete(m.needs, id)
		}
	}
	for id, n := range wanted {
		if known := m.needs[id]; known != nil {
			known.target, known.services = n.target, n.services
			continue
		}
		ctx, stop := context.WithCancel(m.lifetime)
		n.probed, n.wake, n.stop = make(chan struct{}), make(chan struct{}, 1), stop
		m.needs[id] = n
		go m.watch(ctx, n)
	}
}

// watch probes a need until ctx is canceled. A change is recorded when two consecutive probes differ from
// the recorded severity. A hang needs no confirmation, because it has already lasted for probeTimeout.
func (m *Monitor) watch(ctx context.Context, n *need) {
	found, known := m.probe(ctx, n, probeTimeout)
	if known {
		// The first result needs no confirmation, because it replaces no earlier result.
		m.record(ctx, n, found)
	}
	close(n.probed)
	for suspected := false; ; {
		pause := probeInterval
		if suspected {
			pause = confirmDelay
		} else if m.severity(n) != "" {
			pause = unmetInterval
		}
		if !sleep(ctx, pause, n.wake) {
			return
		}
		switch found, known = m.probe(ctx, n, probeTimeout); {
		case !known || severityOf(found) == m.severity(n):
			suspected = false
		case suspected || severityOf(found) == cluster.Hung:
			suspected = false
			m.record(ctx, n, found)
		default:
			suspected = true
			if found != nil {
				go m.rederive(n)
			}
		}
	}
}

// rederive checks the VMs of a need that begins to fail, while the failure awaits its confirmation. They may no
// longer have that need, for example after a volume was moved to another disk.
func (m *Monitor) rederive(n *need) {
	m.checkVMs(m.lifetime, func(v *vm) bool {
		_, uses := slices.BinarySearch(n.services, v.svc.FullName())
		return uses
	})
}

// probe returns the need's problem, or nil if it has none that is severe enough to report to other nodes. The
// bool result is false if the probe gave no result.
func (m *Monitor) probe(ctx context.Context, n *need, timeout time.Duration) (found *readiness.Problem, known bool) {
	m.mu.Lock()
	target := n.target
	m.mu.Unlock()
	result, err := m.o.Prober.Probe(ctx, target, timeout)
	switch severity := severityOf(result.Problem); {
	case err != nil || severity == cluster.Unknown:
		return nil, false
	case !severity.Replicated():
		return nil, true
	case severity == cluster.Blocker && target.Need.Kind == cluster.NeedLibvirt:
		// Report a missing libvirtd as Failing. A Blocker may be ignored on a node with libvirt hooks, which
		// can create a missing object but cannot supply libvirtd.
		failing := *result.Problem
		failing.Severity = cluster.Failing
		return &failing, true
	}
	return result.Problem, true
}

// record stores the result of a probe. The text of a problem stays the same until its severity changes.
func (m *Monitor) record(ctx context.Context, n *need, found *readiness.Problem) {
	if severityOf(found) == m.severity(n) {
		return
	}
	m.update(ctx, func() {
		if n.problem == nil {
			n.since = time.Now()
		}
		if n.problem = found; found != nil {
			for _, service := range n.services { // a hang or a dry run gives Monitor.rederive no time
				m.due[service] = true
				wait.Wake(m.wake)
				if vm := m.vms[service].svc.VM; vm != nil && vm.FaultTimeout > 0 && n.target.Need.ReadOnly {
					time.AfterFunc(vm.FaultTimeout, func() { m.Recheck(service) }) // its CD image may then count as deleted
				}
			}
			return
		}
		id := n.target.Need
		outdated := func(p readiness.Problem) bool { return p.Need == id && isFailing(p) }
		// The need is met again. Recheck the affected VMs, because their last check may have skipped the
		// need, or seen the same fault.
		for service, v := range m.vms {
			if _, uses := slices.BinarySearch(n.services, service); uses || v.retry && len(n.services) == 0 {
				v.problems = slices.DeleteFunc(v.problems, outdated)
				m.due[service] = true
				wait.Wake(m.wake)
			}
		}
	})
}

func (m *Monitor) severity(n *need) cluster.Severity {
	m.mu.Lock()
	defer m.mu.Unlock()
	return severityOf(n.problem)
}

func severityOf(p *readiness.Problem) cluster.Severity {
	if p == nil {
		return ""
	}
	return p.Severity
}

// awaitFirstProbes closes firstRound when every need has been probed once.
func (m *Monitor) awaitFirstProbes() {
	defer close(m.firstRound)
	m.mu.Lock()
	needs := slices.Collect(maps.Values(m.needs))
	m.mu.Unlock()
	for _, n := range needs {
		<-n.probed
	}
}
