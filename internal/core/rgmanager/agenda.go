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
	// owners holds the owner that each service had when it was removed from the awake list, indexed by
	// service.index.
	owners []cluster.NodeID
	// resting counts the resting services by owner.
	resting map[cluster.NodeID]int
	// lines caches the result of Manager.lines. It is nil if that must be recomputed.
	lines []*line
}

// keepsAgenda reports whether the agenda stays valid across an event. It accepts only the frequent event
// types that accompany a VM start. Any other event discards the agenda.
func keepsAgenda(ev Event) bool {
	switch ev.(type) {
	case Done, Found, RecordChanged, Measured, IntentStored:
		return true
	}
	return false
}

// prepareAgenda updates the agenda before an event is applied, or discards it if keepsAgenda rejects the
// event.
func (m *Manager) prepareAgenda(ev Event) {
	if !keepsAgenda(ev) {
		m.agenda = nil
		return
	}
	if m.agenda == nil {
		m.agenda = &agenda{awake: slices.Clone(m.order), owners: make([]cluster.NodeID, len(m.order)), resting: map[cluster.NodeID]int{}}
	}
	a, anyProblems := m.agenda, m.anyProblems()
	awake := a.awake[:0]
	for _, s := range a.awake {
		if s.rests(anyProblems) {
			a.owners[s.index] = s.Owner
			a.resting[s.Owner]++
		} else {
			awake = append(awake, s)
		}
	}
	a.awake = awake
}

// rests reports whether a service is idle: it has no job, and Manager.supervise has nothing to do for it.
func (s *service) rests(anyProblems bool) bool {
	timed := s.Backoff.Timer != (Op{}) || s.FaultTimer != (Op{})
	if s.Job != nil || timed || s.Impairment != (impairment{}) {
		return false
	}
	if s.State == cluster.Started {
		mayGetFaultTimer := anyProblems && s.conf.VM != nil && s.conf.VM.FaultTimeout > 0
		return s.Backoff == (backoff{}) && !mayGetFaultTimer
	}
	return s.State == cluster.Disabled || s.SlotWait != nil
}

// wake adds a service to the agenda's awake list. Call it before changing the service's state, job or
// SlotWait.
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
		a.resting[a.owners[s.index]]--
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
