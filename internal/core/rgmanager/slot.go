package rgmanager

import (
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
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

// slotUse counts the slots of each node that are in use, in halves.
type slotUse map[cluster.NodeID]*[slots]int

const (
	halfSlot  = 1
	wholeSlot = 2

	// smallVM is the memory up to which a migration mostly waits for QEMU to start and to end.
	smallVM cluster.MiB = 1024
)

// add counts more halves in use.
func (t slotUse) add(k slot, id cluster.NodeID, halves int) {
	if t[id] == nil {
		t[id] = new([slots]int)
	}
	t[id][k] += halves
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
			m.acquire(s)
		}
	}
	limit := [slots]int{m.conf.Limits.Starts, m.conf.Limits.Stops, m.conf.Limits.Migrations}[k]
	use := m.slotUse[id]
	return use == nil || use[k]/wholeSlot < limit
}

// freeSlot notes that a slot, or room on a node, may be free again.
func (m *Manager) freeSlot() { m.slotUse, m.placed, m.ledger, m.slotFreed = nil, nil, nil, true }

// acquire counts the slots that the job of a service holds.
func (m *Manager) acquire(s *service) {
	if m.slotUse == nil {
		return // counted when it is asked for
	}
	if s.Job == nil {
		return
	}
	switch j := s.Job; j.Phase {
	case finding, starting, cleaning:
		if j.Kind != look {
			m.slotUse.add(startSlot, j.Node, wholeSlot)
		}
	case stopping:
		m.slotUse.add(stopSlot, j.Node, wholeSlot)
	case migrating, settling:
		m.slotUse.add(moveSlot, j.Node, m.moveShare(s))
		m.slotUse.add(moveSlot, j.Target, m.moveShare(s))
	}
}

// moveShare is how much of a slot the migration of a VM takes. The default limit leaves large VMs
// enough bandwidth to converge, which small ones do not need. A free half admits a VM of any
// size, so small VMs overtake none.
func (m *Manager) moveShare(s *service) int {
	small := s.Demand.Memory > 0 && s.Demand.Memory <= smallVM
	if small && !m.conf.Limits.MigrationsSet {
		return halfSlot
	}
	return wholeSlot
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
		j.addReason(reason.New(whyLocked))
		m.finish(s, cluster.TryAgain)
	case j.Then == stopping:
		m.stopNow(s)
	case j.Then == migrating:
		m.migrateNow(s)
	default:
		inPlace := j.Kind == restart || j.From == j.Node || j.LastResort
		if v := m.fit(s, j.Node, m.eligible()); v.Rival != "" || v.Score == placement.Illegal && !inPlace {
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
