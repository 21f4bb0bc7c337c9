package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// One test decides whether the manager may take a running service off its owner by itself. It reads only the
// service and its owner; move.go decides whether a target is fit.

// cause is the purpose for which the manager would move or stop a running service.
type cause int

const (
	forDrain cause = iota
	forReturn
	forFailback
	forShutdown // the live migration only; a VM that it cannot move is stopped
	forRebalance
	forBalance
	forRebootStop
	forDependencyStop
	forManagerStop
)

// pin is a condition that can keep a service on its owner.
type pin int

const (
	unpinned pin = iota
	pinMaintenance
	pinBusy
	pinNotStarted
	pinFrozen
	pinRemoved
	pinDuplicate
	pinUnlocated
	pinStorageHangs
	pinLocked
	pinLockedRelocation
	pinCannotMigrate
	pinMigrationPauses
	pinSparedGuest
	pinDependencyLost
	pinSoftDependencyLost
	pinDependencyBusy
	pinDependencyRelocates
	pinOwnerAbsent
	pinOwnerUnreported
	pinOwnerLacksLibvirt
	pinGuestBusy
	pinOptedOut
	pinRests
	pinUnsettled
)

// pins lists the conditions that block each cause. The first one that holds is reported, so the order is part of the
// protocol.
//
//   - A lock forbids starts. It therefore blocks a drain or a return only if the service cannot migrate, and blocks
//     every failback, which is optional. Manager.rebalanceMove ends a rebalance for it.
//   - A shutdown cannot wait, so neither a lock nor maintenance mode blocks it. Manager.vacateNode skips frozen services.
//   - A rebalance must not disturb a guest, so it uses only migrations that do not pause it.
//   - A failback and a shutdown wait for a busy VM only if they would move it, so they check that last.
var pins = [...][]pin{
	forDrain: {pinMaintenance, pinBusy, pinNotStarted, pinDependencyLost, pinFrozen, pinDuplicate, pinStorageHangs,
		pinSparedGuest, pinLockedRelocation, pinOwnerAbsent, pinGuestBusy},
	forReturn: {pinMaintenance, pinBusy, pinNotStarted, pinDependencyLost, pinDependencyBusy, pinFrozen, pinDuplicate,
		pinLockedRelocation, pinStorageHangs, pinGuestBusy},
	forFailback: {pinMaintenance, pinBusy, pinNotStarted, pinSoftDependencyLost, pinDependencyRelocates, pinFrozen, pinDuplicate,
		pinStorageHangs, pinLocked, pinOwnerLacksLibvirt},
	forShutdown:       {pinNotStarted, pinDependencyLost, pinDuplicate, pinStorageHangs, pinRemoved, pinCannotMigrate},
	forRebalance:      {pinBusy, pinNotStarted, pinFrozen, pinUnlocated, pinStorageHangs, pinRemoved, pinCannotMigrate, pinMigrationPauses, pinGuestBusy},
	forRebootStop:     {pinBusy, pinNotStarted, pinFrozen, pinDuplicate, pinStorageHangs, pinGuestBusy},
	forManagerStop:    {pinMaintenance, pinBusy, pinNotStarted, pinFrozen, pinUnlocated, pinStorageHangs, pinRemoved, pinGuestBusy},
	forDependencyStop: {pinNotStarted, pinFrozen, pinDuplicate, pinStorageHangs, pinOwnerUnreported},
	forBalance: {pinBusy, pinNotStarted, pinRemoved, pinCannotMigrate, pinOptedOut, pinMigrationPauses, pinFrozen,
		pinUnlocated, pinStorageHangs, pinGuestBusy, pinOwnerLacksLibvirt, pinRests, pinUnsettled},
}

// pinned returns the first condition that keeps a service on its owner despite a cause, or unpinned.
func (m *Manager) pinned(s *service, c cause) pin {
	for _, p := range pins[c] {
		if m.hasPin(s, p) {
			return p
		}
	}
	return unpinned
}

func (m *Manager) hasPin(s *service, p pin) bool {
	switch p {
	case pinMaintenance:
		return m.inMaintenance()
	case pinBusy:
		return s.Job != nil
	case pinNotStarted:
		return s.State != cluster.Started
	case pinFrozen:
		return s.Frozen
	case pinRemoved:
		return s.removed
	case pinDuplicate:
		return len(s.DuplicateOn) > 1
	case pinUnlocated:
		return len(s.MayRun) != 1
	case pinStorageHangs:
		return m.trapped(s)
	case pinLocked:
		return m.Locked
	case pinLockedRelocation:
		return m.Locked && !s.migratory()
	case pinCannotMigrate:
		return !s.migratory()
	case pinMigrationPauses:
		return s.migratory() && (s.conf.VM.Migrate == "pause" || s.conf.VM.ArrivesPaused())
	case pinSparedGuest:
		return !m.sparesGuest(s).IsZero()
	case pinDependencyLost:
		return m.dependencyLost(s)
	case pinSoftDependencyLost:
		return m.outlivesDependency(s)
	case pinDependencyBusy:
		dependency := m.Services[s.conf.Depend]
		return dependency != nil && dependency.Job != nil
	case pinDependencyRelocates: // the service is then stopped too, and starts again on the best node
		dependency := m.Services[s.conf.Depend]
		return dependency != nil && dependency.Job != nil && dependency.Job.Kind == relocate
	case pinOwnerAbsent:
		return !m.node(s.Owner).isMember()
	case pinOwnerUnreported:
		return !m.hasReportedService(s, s.Owner)
	case pinGuestBusy:
		return s.Busy != ""
	case pinOwnerLacksLibvirt:
		return m.awaitsLibvirt(s, s.Owner)
	case pinOptedOut:
		return s.migratory() && s.conf.VM.NoBalance
	case pinRests:
		return m.Now < s.Load.RestsUntil
	case pinUnsettled:
		unmeasured := s.Load.Samples == 0 || s.Demand.Memory == 0
		impaired := s.Impairment.Fault != "" || s.Impairment.Discrepancy.Kind != ""
		return unmeasured || s.Home != 0 || s.booting() || impaired
	}
	return false
}

// whyStays explains a pin of a started service that has no job, for a drain.
func (m *Manager) whyStays(s *service, p pin) reason.Reason {
	switch p {
	case pinMaintenance:
		return reason.New(whyInMaintenance)
	case pinDependencyLost:
		return reason.New(whyDependencyStopped, s.conf.Depend)
	case pinFrozen:
		return reason.New(whyFrozen)
	case pinDuplicate:
		return reason.New(whyDuplicate)
	case pinStorageHangs:
		return m.whyHangs(s)
	case pinSparedGuest:
		return m.sparesGuest(s)
	case pinLockedRelocation:
		return reason.New(whyLockedNoMigration)
	case pinGuestBusy:
		return reason.New(whyBusy, s.Busy)
	case pinOwnerAbsent:
		return reason.New(whyUnreachable, m.nodeName(s.Owner))
	}
	return reason.Reason{}
}

// whyReturnsLater explains a pin for a return.
func (m *Manager) whyReturnsLater(s *service, p pin) reason.Reason {
	switch p {
	case pinBusy:
		return reason.New(whyReturnsAfterJob)
	case pinNotStarted, pinDependencyLost:
		return reason.New(whyReturnsAfterStart)
	case pinDependencyBusy:
		return reason.New(whyReturnsAfterDependency, s.conf.Depend)
	case pinFrozen:
		return reason.New(whyReturnsAfterUnfreeze)
	case pinLockedRelocation:
		return reason.New(whyReturnsAfterUnlock)
	case pinGuestBusy:
		return reason.New(whyReturnsWhenIdle, s.Busy)
	}
	return m.whyStays(s, p)
}
