package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// agenda separates the few services that an event can affect ("awake") from the many idle ones
// ("resting"). A failover causes several events per service, so its cost would be quadratic if each event
// scanned all services.
//
// The agenda is a cache: decisions are the same without it. It exists only during a sequence of events
// that keepsAgenda accepts. The handlers of those events must call Manager.wake before they change a
// resting service.
type agenda struct {
	awake []*service // in the order of Manager.order
	// shares holds what each resting service adds to `resting` and `allocated`, indexed by service.index.
	shares []share
	// resting counts the resting services by location, and `allocated` sums their sizes by footprint.
	resting   map[cluster.NodeID]int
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
func (a *agenda) count(of share, sign int) {
	a.resting[of.location] += sign
	for _, id := range of.footprint {
		a.allocated[id] = a.allocated[id].Plus(cluster.Size{Memory: cluster.MiB(sign) * of.size.Memory, CPUs: sign * of.size.CPUs})
	}
}

// keepsAgenda reports whether the agenda stays valid across an event. It accepts only the frequent event
// types that accompany a VM start. Any other event discards the agenda.
func keepsAgenda(ev Event) bool {
	switch ev := ev.(type) {
	case Done, Found, RecordChanged, Measured, IntentStored:
		return true
	case RecordsReported:
		return ev.Key == nil
	}
	return false
}

// prepareAgenda updates the agenda before an event is applied, or discards it if keepsAgenda rejects the
// event.
func (m *Manager) prepareAgenda(ev Event) {
	if !keepsAgenda(ev) || m.uncached {
		m.agenda = nil
		return
	}
	if _, searched := ev.(Found); searched && m.agenda != nil {
		return // most events of a failover are of this kind, and few of them let a service rest
	}
	if m.agenda == nil {
		m.agenda = &agenda{awake: slices.Clone(m.order), shares: make([]share, len(m.order)),
			resting: map[cluster.NodeID]int{}, allocated: map[cluster.NodeID]cluster.Size{}, queued: map[Op]*service{}}
		m.forgetPeers()
	}
	a, anyProblems := m.agenda, m.anyProblems()
	awake := a.awake[:0]
	for _, s := range a.awake {
		if s.rests(anyProblems) {
			a.rest(s)
		} else {
			awake = append(awake, s)
		}
	}
	a.awake = awake
	if done, ok := ev.(Done); ok && a.queued[done.Op] != nil {
		m.wake(a.queued[done.Op])
	}
}

// rest adds a service that leaves the awake list to the sums.
func (a *agenda) rest(s *service) {
	s.booked = s.footprint()
	a.shares[s.index] = share{s.location(), s.booked, s.Demand.Size}
	a.count(a.shares[s.index], 1)
	s.recountPeer()
	if s.Job != nil && s.Job.Op != (Op{}) {
		a.queued[s.Job.Op] = s
	}
}

// rests reports whether a service is idle: it has no job or only waits for a slot, and Manager.supervise has
// nothing to do for it.
func (s *service) rests(anyProblems bool) bool {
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
	awaitsRoom := s.State == cluster.Stopped && len(s.AwaitsRoom) > 0 && !s.Backoff.Reported
	return s.State == cluster.Disabled || s.SlotWait != nil || awaitsRoom
}

// wake adds a service to the agenda's awake list. Call it before changing the service's state, job, place,
// size, SlotWait or AwaitsRoom.
func (m *Manager) wake(s *service) {
	a := m.agenda
	if a == nil || m.Services[s.name] != s {
		return
	}
	if s.SlotWait != nil {
		a.lines = nil
	}
	if at, found := slices.BinarySearchFunc(a.awake, s.index, func(o *service, index int) int { return o.index - index }); !found {
		a.awake = slices.Insert(a.awake, at, s)
		a.count(a.shares[s.index], -1)
	}
}

// awake returns a list that includes every service that is not resting, in cluster.conf order.
// Manager.wake modifies the list in place.
func (m *Manager) awake() []*service {
	if m.agenda == nil {
		return m.order
	}
	return m.agenda.awake
}

// anyJob reports whether a service that has a job satisfies a predicate. A queued job can rest, so Manager.awake
// does not list all jobs.
func (m *Manager) anyJob(is func(*service) bool) bool {
	matches := func(s *service) bool { return s != nil && s.Job != nil && is(s) }
	return slices.ContainsFunc(m.awake(), matches) || slices.ContainsFunc(m.Queued, func(name string) bool { return matches(m.Services[name]) })
}
