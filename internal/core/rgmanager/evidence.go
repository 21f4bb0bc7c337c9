package rgmanager

import (
	"time"

	"fangnetz/internal/model/cluster"
)

// A probe can fail while the guest works, for example because a name server is silent. A problem of the owner
// therefore only selects the remedy. A remedy that ends the guest also needs a failure of the guest itself,
// which the owner reports as a cluster.Fault.
//
// For some disks, the owner can tell an idle guest from a stalled one only by a test that freezes the stalled
// one. It reports cluster.FaultSilent for both, and makes the test when fault_timeout has expired.

// overdueTime is the delay of a remedy whose evidence has arrived after fault_timeout.
const overdueTime = time.Second

// guestFails reports whether a started VM itself is known not to work.
func (s *service) guestFails() bool {
	return s.Impairment.Fault.IsFailure() || s.Impairment.ProgramFails
}

// endsGuest reports whether a remedy stops a VM or fences its node.
func (s *service) endsGuest(r remedy) bool { return r != moveAway || !s.migratory() }

// justified reports whether the evidence suffices for a remedy.
func (m *Manager) justified(s *service, r remedy) bool {
	stopFailed := s.State == cluster.Failed
	hung := r == restartGuest && m.hangs(s)
	return !s.endsGuest(r) || stopFailed || s.guestFails() || hung
}

// awaitsEvidence reports whether a VM may be stalled, and would then get a remedy.
func (m *Manager) awaitsEvidence(s *service) bool {
	if s.Impairment.Fault != cluster.FaultSilent {
		return false
	}
	r, _ := m.possibleRemedy(s)
	return r != noRemedy && !m.justified(s, r)
}

// DiskQuery returns what the owner of a VM must find out about the guest's disk requests. The second result is
// false if no decision depends on them.
func (m *Manager) DiskQuery(name string) (cluster.DiskQuery, bool) {
	s := m.Services[name]
	timed := s.conf.VM != nil && (s.conf.VM.FaultTimeout > 0 || m.conf.FaultFencing)
	if !timed || !m.hasProblem(s, s.Owner, isStorageFault) {
		return cluster.DiskQuery{}, false
	}
	return cluster.DiskQuery{Reported: s.Impairment.Fault, Drain: s.Impairment.Overdue}, true
}
