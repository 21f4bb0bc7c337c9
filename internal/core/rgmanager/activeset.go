package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// activeSet separates the few services that an event can affect ("awake") from the many idle ones
// ("resting"). A failover causes several events per service, so its cost would be quadratic if each event
// scanned all services.
//
// The agenda is a cache: decisions are the same without it. It exists only during a sequence of events
// that keepsActiveSet accepts. The handlers of those events must call Manager.markActive before they change a
// resting service.
type activeSet struct {
	active []*service // in the order of Manager.order
	// shares holds what each resting service adds to `idle` and `allocated`, indexed by service.index.
	shares []share
	// idle counts the resting services by location, and `allocated` sums their sizes by footprint.
	idle      map[cluster.NodeID]int
	allocated map[cluster.NodeID]cluster.Size
	// queued finds a resting service by the latest operation of its queued job.
	queued map[Op]*service
	// lines caches the result of Manager.lines. It is nil if that must be recomputed.
	lines []*line
}

// share is the place and the size of a service at the time when it was removed from the awake list.
type share struct {
	location  cluster.NodeID
	footprint cluster.NodeIDs
	size      cluster.Size
}

// count adds a share to the sums of the resting services, or subtracts it if sign is -1.
func (a *activeSet) count(of share, sign int) {
	a.idle[of.location] += sign
	for _, id := range of.footprint {
		a.allocated[id] = a.allocated[id].Plus(cluster.Size{Memory: cluster.MiB(sign) * of.size.Memory, CPUs: sign * of.size.CPUs})
	}
}

// keepsActiveSet reports whether the agenda stays valid across an event. It accepts only the frequent event
// types that accompany a VM start. Any other event discards the agenda.
func keepsActiveSet(ev Event) bool {
	switch ev := ev.(type) {
	case Done, Found, RecordChanged, Measured, IntentStored:
		return true
	case RecordsReported:
		return ev.Key == nil
	}
	return false
}

// prepareActiveSet updates the agenda before an event is applied, or discards it if keepsActiveSet rejects the
// event.
func (m *Manager) prepareActiveSet(ev Event) {
	if !keepsActiveSet(ev) || m.uncached {
		m.activeSet = nil
		return
	}
	if _, searched := ev.(Found); searched && m.activeSet != nil {
		return // most events of a failover are of this kind, and few of them let a service rest
	}
	if m.activeSet == nil {
		m.activeSet = &activeSet{active: slices.Clone(m.order), shares: make([]share, len(m.order)),
			idle: map[cluster.NodeID]int{}, allocated: map[cluster.NodeID]cluster.Size{}, queued: map[Op]*service{}}
		m.forgetPeers()
	}
	a, anyProblems := m.activeSet, m.anyProblems()
	active := a.active[:0]
	for _, s := range a.active {
		if s.isIdle(anyProblems) {
			a.addIdle(s, m.countsOn(s))
		} else {
			active = append(active, s)
		}
	}
	a.active = active
	if done, ok := ev.(Done); ok && a.queued[done.Op] != nil {
		m.markActive(a.queued[done.Op])
	}
}

// addIdle adds a service that leaves the awake list to the sums.
func (a *activeSet) addIdle(s *service, countsOn cluster.NodeID) {
	s.booked = s.footprint()
	a.shares[s.index] = share{countsOn, s.booked, s.Demand.Size}
	a.count(a.shares[s.index], 1)
	s.recountPeer()
	if s.Job != nil && s.Job.Op != (Op{}) {
		a.queued[s.Job.Op] = s
	}
}

// isIdle reports whether a service is idle: it has no job or only waits for a slot, and Manager.supervise has
// nothing to do for it.
func (s *service) isIdle(anyProblems bool) bool {
	if working := s.Job != nil && (s.SlotWait == nil || s.Job.Phase != queued); working {
		return false
	}
	timed := s.Backoff.Timer != (Op{}) || s.FaultTimer != (Op{})
	if timed || s.Impairment != (impairment{}) {
		return false
	}
	if s.State == cluster.Started {
		mayGetFaultTimer := anyProblems && s.conf.VM != nil && s.conf.VM.FaultTimeout > 0
		return s.Backoff == (backoff{}) && !mayGetFaultTimer
	}
	awaitsCapacity := s.State == cluster.Stopped && len(s.AwaitsCapacity) > 0 && !s.Backoff.Reported
	return s.State == cluster.Disabled || s.SlotWait != nil || awaitsCapacity
}

// markActive adds a service to the agenda's awake list. Call it before changing the service's state, job, place,
// size, SlotWait or AwaitsCapacity.
func (m *Manager) markActive(s *service) {
	a := m.activeSet
	if a == nil || m.Services[s.name] != s {
		return
	}
	if s.SlotWait != nil {
		a.lines = nil
	}
	if at, found := slices.BinarySearchFunc(a.active, s.index, func(o *service, index int) int { return o.index - index }); !found {
		a.active = slices.Insert(a.active, at, s)
		a.count(a.shares[s.index], -1)
	}
}

// activeServices returns a list that includes every service that is not resting, in cluster.conf order.
// Manager.markActive modifies the list in place.
func (m *Manager) activeServices() []*service {
	if m.activeSet == nil {
		return m.order
	}
	return m.activeSet.active
}

// anyJob reports whether a service that has a job satisfies a predicate. A queued job can rest, so Manager.activeServices
// does not list all jobs.
func (m *Manager) anyJob(is func(*service) bool) bool {
	matches := func(s *service) bool { return s != nil && s.Job != nil && is(s) }
	return slices.ContainsFunc(m.activeServices(), matches) || slices.ContainsFunc(m.Queued, func(name string) bool { return matches(m.Services[name]) })
}
