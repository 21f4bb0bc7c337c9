package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// agenda separates the few services that an event can concern from the many that rest. A failover
// has several events per service, so its cost would be quadratic if each of them read all services.
//
// The agenda is a cache: decisions are the same without it. It exists only during a run of the
// events that keepsAgenda accepts. Those must call Manager.wake before they change a resting service.
type agenda struct {
	awake []*service // in the order of Manager.order
	// owners has the owner of each service when it came to rest, by service.index.
	owners []cluster.NodeID
	// resting counts the resting services by owner.
	resting map[cluster.NodeID]int
	// lines are those of Manager.Queued; nil: they have changed.
	lines []*line
}

// keepsAgenda reports whether an event is of a kind that each start of a VM causes.
func keepsAgenda(ev Event) bool {
	switch ev.(type) {
	case Done, Found, RecordChanged, Measured, IntentStored:
		return true
	}
	return false
}

// prepareAgenda brings the agenda up to date for an event, or drops it.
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

// rests reports whether a service has no job, and Manager.supervise has nothing to do for it.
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

// wake puts a service on the agenda, because its state, job or SlotWait changes.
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

// awake returns at least the services that do not rest, in the order of cluster.conf.
// Manager.wake changes the list in place.
func (m *Manager) awake() []*service {
	if m.agenda == nil {
		return m.order
	}
	return m.agenda.awake
}
