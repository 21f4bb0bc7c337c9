package rgmanager

import (
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// slot is a kind of operation whose concurrency is limited per node. conf.Limits sets how many slots of
// each kind a node has. A service that finds no free slot waits in Manager.Queued.
type slot int

const (
	// startSlot is held from the probe that checks whether a service already runs until the service has
	// started, or until a failed start has been cleaned up.
	startSlot slot = iota
	stopSlot
	// moveSlot is held on both the source and the target of a migration.
	moveSlot
	// slots is the number of slot kinds.
	slots
)

// slotUse counts the slots in use on each node, in units of half a slot.
type slotUse map[cluster.NodeID]*[slots]int

const (
	halfSlot  = 1
	wholeSlot = 2

	// smallVM is the memory size up to which migration time is dominated by QEMU's startup and exit.
	smallVM cluster.MiB = 1024
)

// add marks a number of half slots as used.
func (t slotUse) add(k slot, id cluster.NodeID, halves int) {
	use := t[id]
	if use == nil {
		use = new([slots]int)
		t[id] = use
	}
	use[k] += halves
}

// hasSlot reports whether a node has a free slot. A member that has not reported its services has none. A
// node that has left can still have a free slot, so that waiting jobs resume and detect its departure.
func (m *Manager) hasSlot(k slot, id cluster.NodeID) bool {
	if n := m.node(id); n.isMember() && !n.hasReported() {
		return false // the node could miss the action, or be unable to report its result
	}
	if m.slotUse == nil {
		m.slotUse = make(slotUse, len(m.Nodes))
		for _, s := range m.activeServices() {
			m.acquire(s)
		}
	}
	limit := [slots]int{m.conf.Limits.Starts, m.conf.Limits.Stops, m.conf.Limits.Migrations}[k]
	use := m.slotUse[id]
	return use == nil || use[k]/wholeSlot < limit
}

// AwaitsStops reports whether a shutdown, a reset or a recovery waits for the stops on a node.
func (m *Manager) AwaitsStops(id cluster.NodeID) bool {
	lacksSlot := func(s *service) bool {
		return s.Job != nil && s.Job.Phase == queued && s.Job.Then == stopping && s.Job.Node == id
	}
	urgent := func(s *service) bool { return lacksSlot(s) && !m.requested(s.Job) }
	return m.Empties(id) || m.node(id).PendingEviction != nil || slices.ContainsFunc(m.order, urgent)
}

// freeSlot records that a slot or memory may have become free, or that a member of an anti-affinity group
// may have left a node. It invalidates the cached counts.
func (m *Manager) freeSlot() { m.slotUse, m.placed, m.ledger, m.slotFreed = nil, nil, nil, true }

// acquire adds the slots held by a service's job to Manager.slotUse.
func (m *Manager) acquire(s *service) {
	if m.slotUse == nil {
		return // hasSlot recounts on demand
	}
	if s.Job == nil {
		return
	}
	switch j := s.Job; j.Phase {
	case finding, starting, cleaning:
		if j.Kind != locateOnly {
			m.slotUse.add(startSlot, j.Node, wholeSlot)
		}
	case stopping:
		m.slotUse.add(stopSlot, j.Node, wholeSlot)
	case migrating, settling:
		m.slotUse.add(moveSlot, j.Node, m.moveShare(s))
		m.slotUse.add(moveSlot, j.Target, m.moveShare(s))
	}
}

// moveShare returns how many half slots the migration of a VM uses. The default limit leaves large VMs enough
// bandwidth for their migration to converge. Small VMs need less, so they use half a slot unless cluster.conf
// sets the limit. One free half slot admits a VM of any size, so small VMs cannot overtake large ones in the
// queue.
func (m *Manager) moveShare(s *service) int {
	small := s.Demand.Memory > 0 && s.Demand.Memory <= smallVM
	if small && !m.conf.Limits.MigrationsSet {
		return halfSlot
	}
	return wholeSlot
}

// resume continues the work for which a service was queued, if that work still applies.
func (m *Manager) resume(s *service) {
	j := s.Job
	switch {
	case j == nil:
		m.consider(s, m.eligible())
	case j.Phase != queued:
	case j.Then == stopping && m.Locked && j.starts():
		m.transition(s, cluster.Started) // the service has not been stopped yet
		j.addReason(reason.New(whyLocked))
		m.finish(s, cluster.TryAgain)
	case j.Then == stopping:
		m.stopNow(s)
	case j.Then == migrating:
		m.migrateNow(s)
	default:
		inPlace := j.Kind == restart || j.From == j.Node || j.LastResort
		if v := m.fit(s, j.Node, m.eligible()); v.Rival != "" || v.Score == placement.Illegal && !inPlace {
			j.TryOtherNodes = true
			m.tryNextNode(s)
			return
		}
		m.startOn(s, j.Node)
	}
}

// all reports whether every element of list satisfies f.
func all[T any](list []T, f func(T) bool) bool {
	return !slices.ContainsFunc(list, func(v T) bool { return !f(v) })
}
