package rgmanager

import (
	"slices"

	"fangnetz/internal/cluster"
)

// slot is a place for an operation on a node. A node has as many of each kind
// as conf.Limits says; what finds none waits in Manager.Queued.
type slot int

const (
	// startSlot is taken from the search for a service until it has started, or what
	// is left of a failed start has been stopped.
	startSlot slot = iota
	stopSlot
	// moveSlot is taken at both ends of a migration.
	moveSlot
	// slots is how many kinds there are.
	slots
)

// slotUse counts the slots of each node that are in use.
type slotUse map[cluster.NodeID]*[slots]int

// add counts one more slot in use.
func (t slotUse) add(k slot, id cluster.NodeID) {
	if t[id] == nil {
		t[id] = new([slots]int)
	}
	t[id][k]++
}

// hasSlot reports whether a node has a slot left. A node that is gone always has
// one, so that what waits for it continues, and learns that it is gone.
func (m *Manager) hasSlot(k slot, id cluster.NodeID) bool {
	if n := m.node(id); n.takesPart() && !n.answers() {
		return false // it would not hear of it, or not know what became of it
	}
	if m.slotUse == nil {
		m.slotUse = slotUse{}
		for _, s := range m.awake() {
			if s.Job != nil {
				m.acquire(s.Job)
			}
		}
	}
	limit := [slots]int{m.conf.Limits.Starts, m.conf.Limits.Stops, m.conf.Limits.Migrations}[k]
	use := m.slotUse[id]
	return use == nil || use[k] < limit
}

// freeSlot notes that a slot, or room on a node, may be free again.
func (m *Manager) freeSlot() { m.slotUse, m.placed, m.ledger, m.slotFreed = nil, nil, nil, true }

// acquire counts the slots that a job holds.
func (m *Manager) acquire(j *job) {
	if m.slotUse == nil {
		return // counted when it is asked for
	}
	switch j.Phase {
	case finding, starting, cleaning:
		if j.Kind != look {
			m.slotUse.add(startSlot, j.Node)
		}
	case stopping:
		m.slotUse.add(stopSlot, j.Node)
	case migrating, settling:
		m.slotUse.add(moveSlot, j.Node)
		m.slotUse.add(moveSlot, j.Target)
	}
}

// resume does what a service waited for, if that still makes sense.
func (m *Manager) resume(s *service) {
	j := s.Job
	switch {
	case j == nil:
		m.consider(s, m.eligible())
	case j.Phase != queued:
	case j.Then == stopping && m.Locked && j.starts():
		m.transition(s, cluster.Started) // it has not been stopped yet
		m.addReason(j, m.because(whyLocked))
		m.finish(s, cluster.TryAgain)
	case j.Then == stopping:
		m.stopNow(s)
	case j.Then == migrating:
		m.migrateNow(s)
	default:
		inPlace := j.Kind == restart || j.From == j.Node || j.LastResort
		if v := m.fit(s, j.Node, m.eligible()); v.Rival != "" || v.Score == illegal && !inPlace {
			j.Relocating = true
			m.tryNextNode(s)
			return
		}
		m.startOn(s, j.Node)
	}
}

// all reports whether f holds for the whole list.
func all[T any](list []T, f func(T) bool) bool {
	return !slices.ContainsFunc(list, func(v T) bool { return !f(v) })
}
