package rgmanager

import (
	"cmp"
	"fmt"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// A VM is busy while it has a hold, a disk move, a libvirt job or frozen file systems. Only its owner knows that.
// The owner reports it in BusyChanged, and refuses a move that has overtaken the report with Done.Busy. A busy VM
// has no job, so it is checked and recovered like any other.

var (
	whyBusy            = reason.Define("busy", "the VM is busy: {0}")
	whyReturnsWhenIdle = reason.Define("returns-when-idle", "will move back when it is no longer busy: {0}")
)

// BusyChanged reports why a VM is busy on its owner. An empty Reason means that it is idle.
type BusyChanged struct {
	Node    cluster.NodeID
	Service string
	Reason  string
}

func (BusyChanged) kind() string { return "busy" }

func (e BusyChanged) String() string {
	if e.Reason == "" {
		return fmt.Sprintf("idle %s on %d", e.Service, e.Node)
	}
	return fmt.Sprintf("busy %s on %d: %s", e.Service, e.Node, e.Reason)
}

// AwaitsBusy reports whether an event would change the state.
func (m *Manager) AwaitsBusy(ev BusyChanged) bool {
	s := m.Services[ev.Service]
	return s != nil && s.startedOn(ev.Node) && s.Busy != ev.Reason
}

func (s *service) startedOn(id cluster.NodeID) bool {
	return s.Owner == id && s.State == cluster.Started
}

// BusyOn returns the VMs that count as busy on a node, or have a disk move there.
func (m *Manager) BusyOn(id cluster.NodeID) (names []string) {
	for _, s := range m.order {
		if s.Busy != "" && s.Owner == id || s.movesDiskOn(id) {
			names = append(names, s.name)
		}
	}
	return names
}

func (m *Manager) busyChanged(ev BusyChanged) {
	if !m.AwaitsBusy(ev) {
		return
	}
	s := m.Services[ev.Service]
	if s.Busy = ev.Reason; s.Busy == "" {
		for _, id := range s.Offers {
			m.offerNode(s, id)
		}
		if s.Offers = nil; s.Hold == HoldOutlived {
			s.Hold = ""
		}
	}
}

// endBusy is called when a VM stops or changes its owner.
func (s *service) endBusy() { s.Busy, s.Offers = "", nil }

// yieldsToBusy reports whether a job must leave a busy VM where it is. Moves because of a fault do not, nor does a
// shutdown that cannot wait.
func (m *Manager) yieldsToBusy(s *service, j *job) bool {
	owner := m.node(s.Owner)
	switch {
	case s.conf.VM == nil || j.Remedy || owner.PendingEviction != nil:
		return false
	case j.Request == nil && owner.leaves():
		return (j.Kind == migrate || j.Kind == leave) && m.shutdownWaits(s)
	}
	return j.Kind == migrate || j.Kind == relocate
}

// postpone ends an automatic move that the owner has refused because the VM is busy, and reports whether it did.
// The move stays due.
func (m *Manager) postpone(s *service, ev Done) bool {
	j := s.Job
	if ev.Busy == "" || j.Request != nil {
		return false
	}
	if j.Phase == migrating {
		if !m.node(j.Target).hasReported() {
			return false
		}
		s.PendingMigration = nil
		m.ruleOut(s, j.Target, migrationEnd)
	}
	m.transition(s, cluster.Started)
	s.Busy, s.Vacated = ev.Busy, 0
	if failsBack := j.Drain == 0 && j.Target != 0 && !j.rebalances() && !j.balances(); failsBack {
		s.Offers = s.Offers.With(j.Target)
	}
	j.Interrupted, j.postponed, j.Fault = true, true, reason.New(whyBusy, ev.Busy)
	m.note(s.Owner, "notice", "%s moves later, because %s", s.name, ev.Busy)
	m.finish(s, cluster.TryAgain)
	return true
}

// hasOtherNode reports whether a node other than its owner could take a service.
func (m *Manager) hasOtherNode(s *service) bool {
	online := m.eligible()
	_, ok := m.bestTarget(s, online.Without(s.Owner), online)
	return ok
}

// delaysDrain reports whether the drain requests of a VM's owner wait until the VM is idle. A rolling reboot also
// waits for a VM that it would stop.
func (m *Manager) delaysDrain(s *service) bool {
	if s.Busy == "" {
		return false
	}
	n, t := m.node(s.Owner), m.Rolling.active()
	awaited := n.drained() && n.Drain != nil && !n.Drain.BusyOver
	reboots := t != nil && t.Node == s.Owner
	return awaited && m.pinned(s, forDrain) == pinGuestBusy && (reboots || m.hasOtherNode(s))
}

// awaitsIdleVMs reports whether the drain requests of a node wait for a busy VM. It starts the timer that limits
// the wait.
func (m *Manager) awaitsIdleVMs(id cluster.NodeID) bool {
	waits := slices.ContainsFunc(m.order, func(s *service) bool { return s.Owner == id && m.delaysDrain(s) })
	if waits && !m.timerRuns(busyDrainTimer, id) {
		m.startTimer(m.conf.BusyTimeout, busyDrainTimer, id)
	}
	return waits
}

// shutdownWaits reports whether the leaving owner of a VM would wait while the VM is busy. It does so only for a
// move, so that a stop of the whole cluster, as on battery power, is never delayed.
func (m *Manager) shutdownWaits(s *service) bool {
	n := m.node(s.Owner)
	hasTime := n.State == leaving && !n.BusyOver && !m.Stopping
	staysPut := n.Policy == conf.ShutdownFreeze || m.inMaintenance() || s.Frozen
	return hasTime && !staysPut && !m.storageHangs(s) && m.hasOtherNode(s)
}

func (m *Manager) delaysShutdown(s *service) bool {
	return s.Busy != "" && s.Job == nil && m.shutdownWaits(s)
}

// limitShutdownWait gives the busy VMs of a leaving node half of its remaining time. Their moves need the rest.
func (m *Manager) limitShutdownWait(id cluster.NodeID) {
	limit := m.conf.ShutdownTimeout
	if m.awaitsMigrations() {
		limit = LongestEvacuation
	}
	if !m.timerRuns(busyLeaveTimer, id) {
		m.startTimer(min(m.conf.BusyTimeout, cmp.Or(m.evacuationLimit(m.node(id)), limit)/2), busyLeaveTimer, id)
	}
}
