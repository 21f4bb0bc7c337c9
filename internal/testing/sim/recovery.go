package sim

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// retryBound is how long a VM may stay down or paused once nothing prevents it from working: a
// probe, the longest back-off delay, and a start. It is in milliseconds.
const retryBound = probeInterval + 30_000 + 10_000

// checkRecovery is I15: after the last fault, a VM that should run does so within retryBound,
// without a request or a change of members. Until then the status has an incident.
func (s *Sim) checkRecovery() {
	p := s.inStep()
	if !s.faultsOff || p == nil || p.core.Manager().Maintenance.Active() {
		clear(s.down)
		return
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	for _, svc := range st.Services {
		c := m.Conf().Service(svc.Name)
		about := subject{manager: m, service: svc.Name}
		due := false
		switch {
		case c.VM == nil || svc.Flags&cluster.Frozen != 0:
		case len(svc.WaitsFor) > 0: // checkWaits has that bound
		case s.isPaused(svc):
			due = isMember(m, svc.Owner) && !s.exempt(i15Paused, about) // a restart of cmand can outlast the faults
		case s.couldRun(m, st, c, svc):
			due = !s.exempt(i15Stopped, about)
		}
		if !due {
			delete(s.down, svc.Name)
			continue
		}
		if s.down[svc.Name] == 0 {
			s.down[svc.Name] = s.now
		}
		switch since := max(s.down[svc.Name], p.viewAt); {
		case s.now-since > retryBound:
			s.fail("I15", "%s (%s) has not worked for %d ms in a cluster without faults", svc.Name, svc.State, s.now-since)
		case s.now-since > brief && svc.Incident == nil && m.Activity(svc.Name) == "":
			s.fail("I15", "%s (%s) does not work, and the status has no incident", svc.Name, svc.State)
		}
	}
}

func (s *Sim) isPaused(svc cluster.Service) bool {
	if svc.State != cluster.Started || s.host(svc.Owner).Runs[svc.Name] == nil {
		return false
	}
	return s.host(svc.Owner).Runs[svc.Name].Health.Fault == cluster.FaultIO
}

// couldRun reports whether a stopped VM should run and has a node, without asking the manager's placement.
func (s *Sim) couldRun(m *rgmanager.Manager, st cluster.Status, c *conf.Service, svc cluster.Service) bool {
	awaitsDependency := slices.ContainsFunc(st.Services, func(o cluster.Service) bool { return o.Name == c.Depend && o.State != cluster.Started })
	defined := slices.ContainsFunc(s.listed(), func(h *host) bool { return h.Defined[svc.Name] && h.proc != nil })
	requestedOff := s.requests.mayHold(svc.Name, cluster.Stop) || s.requests.mayHold("", cluster.Lock)
	blocked := requestedOff || awaitsDependency || len(m.MayRunOn(svc.Name)) > 0 || len(st.Fencing) > 0
	if svc.State != cluster.Stopped || blocked || !defined || s.awaitsAbsentHost(s.inStep(), svc.Name) {
		return false
	}
	return slices.ContainsFunc(st.Members, func(n cluster.Member) bool {
		accepts := n.Manager && !n.Emptied() && n.Problem == ""
		return accepts && s.eligible(m.Conf(), c, n.ID)
	})
}

// unsettled reports whether an operation, the end of a disk move, a retry or a fencing is still to come.
func (s *Sim) unsettled() bool {
	p := s.inStep()
	return s.fencing() || p != nil && slices.ContainsFunc(p.core.Manager().Status(p.h.ID).Services, func(svc cluster.Service) bool {
		m := p.core.Manager()
		inProgress := m.Activity(svc.Name) != "" || m.DiskMove(svc.Name).Active()
		return svc.Retrying || s.isPaused(svc) || inProgress
	})
}

// hadProblem reports whether a VM could not work on a host at some time in the last minute.
func (h *host) hadProblem(name string) bool {
	o, known := h.outages[name]
	return known && o.until > h.s.now-healthy
}

// checkRemedy is I16 for a VM that is stopped or fenced because of its host. Another host must
// have been usable at some time since the fault began.
func (s *Sim) checkRemedy(h *host, name string) {
	own := h.outages[name]
	usable := func(o *host) bool {
		other := o.outages[name]
		return o != h && (other.until != ongoing || other.since > own.since)
	}
	if own.until == ongoing && !slices.ContainsFunc(s.hosts, usable) {
		s.fail("I16", "%s is stopped on node %d, although all nodes have had a fault for as long", name, h.ID)
	}
}

// noteRequestedStop records whether a stop belongs to a request.
func (s *Sim) noteRequestedStop(p *process, a rgmanager.Stop) {
	svc := p.core.Manager().Services[a.Service]
	s.stopRequested[a.Service] = svc != nil && svc.Job != nil && svc.Job.Request != nil
}

// checkEviction is I16 and I31 for fault_fencing: the VMs that worked have left the victim, and no request has caused
// the eviction.
func (s *Sim) checkEviction(p *process, a rgmanager.Evict) {
	victim := s.host(a.Victim)
	if p.core.Manager().Nodes[a.Victim] == nil || p.core.Manager().Nodes[a.Victim].PendingEviction == nil || s.exempt(i16Eviction, subject{}) {
		return
	}
	s.trace(p.h.ID, "evicts node %d for a fault", a.Victim)
	m := p.core.Manager()
	if name := m.Nodes[a.Victim].PendingEviction.For; s.stopRequested[name] && m.Services[name].State == cluster.Failed {
		s.fail("I31", "node %d is evicted after a requested stop of %s", a.Victim, name)
	}
	for _, name := range victim.Names() {
		switch {
		case !isVM(name) || p.core.Conf().Service(name) == nil || s.exempt(i16EvictedVM, subject{service: name}):
		case victim.hadProblem(name):
			s.checkRemedy(victim, name)
		case s.violated(i16EvictedGuest, subject{host: victim, manager: p.core.Manager(), service: name}, true):
			s.fail("I16", "node %d is evicted while %s works there", a.Victim, name)
		}
	}
}

// delayed reports whether a stopped VM may wait for its storage or for the end of a crash loop delay.
func (s *Sim) delayed(m *rgmanager.Manager, name string) bool {
	return m.Services[name].Backoff.Crashes > 1 || slices.ContainsFunc(s.hosts, func(h *host) bool { return h.hadProblem(name) })
}

// operates reports whether an operation on a service is in progress.
func (s *Sim) operates() bool {
	p := s.inStep()
	return p != nil && slices.ContainsFunc(p.core.Manager().Names(), func(name string) bool { return p.core.Manager().Activity(name) != "" })
}
