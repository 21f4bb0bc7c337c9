package rgmanager

import (
	"slices"
	"strings"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

var whyKilled = reason.Define("killed-by-watchdog", "the watchdog process of {0} killed the VM")

// broken handles a report that a service has failed on its owner. A report that is older than the service's
// latest operation is ignored.
func (m *Manager) broken(ev Broken) {
	if m.inMaintenance() {
		return
	}
	s := m.Services[ev.Service]
	if s == nil || s.Owner != ev.Node || s.State != cluster.Started ||
		s.LastOp != ev.Op || s.Frozen || !m.node(ev.Node).hasReported() {
		return
	}
	if ev.ProgramFailed && (m.Now < s.ProgramExcusedUntil || m.excusesProgram(s)) {
		return
	}
	if j := s.Job; j != nil {
		if j.Phase != queued {
			return
		}
		// The job was still waiting for a slot, and the service that it would move has failed.
		m.finish(s, cluster.Failure)
		m.later(func() { m.broken(ev) })
		return
	}
	if ev.Killed && len(s.DuplicateOn) == 0 {
		m.begin(s, &job{Kind: restart, Origin: ev.Node, Why: reason.New(whyKilled, m.nodeName(ev.Node))})
		return
	}
	if m.staysOff(s, ev) {
		m.note(ev.Node, "notice", "Disabling %s: %s", s.name, reason.New(whyGuestShutdown))
		m.begin(s, &job{Kind: disable, Origin: ev.Node, Why: reason.New(whyGuestShutdown)})
		return
	}
	m.failed(s, ev.Node, ev.Failure)
	if s.conf.VM != nil {
		m.note(ev.Node, "notice", "status on %s %q returned 7 (unspecified): %s", s.conf.Type, s.conf.Name, ev.Reason)
	} else {
		m.note(ev.Node, "notice", "%s", ev.Reason) // the reason already names the resource
	}
	if len(s.DuplicateOn) > 0 {
		m.begin(s, &job{Kind: locateOnly, Origin: ev.Node, Why: reason.New(whyEndedOn, m.nodeName(ev.Node))})
		return
	}
	m.begin(s, &job{Kind: recovery, Origin: s.Owner, FollowsRequest: ev.ByUpdate,
		Why: reason.New(whyStatusCheck, m.nodeName(ev.Node), ev.Reason)})
}

// failed records which resource of a service failed on a node, for clustat.
func (m *Manager) failed(s *service, on cluster.NodeID, f *cluster.ResourceFailure) {
	if f != nil {
		of := *f
		of.Node, of.At = on, m.Now
		s.Failure = &of
	}
}

// shownFailure returns the latest failure of a service, with its time converted for display. It returns nil
// if there was no failure at or after the given time.
func (m *Manager) shownFailure(s *service, since Time) *cluster.ResourceFailure {
	if s == nil || s.Failure == nil || s.Failure.At < since {
		return nil
	}
	f := *s.Failure
	f.At = m.Shown(f.At)
	return &f
}

// fail stops a service whose status check failed. Manager.recover then decides what happens next.
func (m *Manager) fail(s *service, why reason.Reason) {
	if m.inMaintenance() {
		return
	}
	m.begin(s, &job{Kind: recovery, Origin: s.Owner, Why: why})
}

// recover applies the recovery policy to a service that failed and has been
// stopped (docs/dev/rhcs/rgmanager.md, "Failure, recovery policy, restart limits").
func (m *Manager) recover(s *service) {
	j := s.Job
	policy := strings.ToLower(s.conf.Recovery)
	m.noteUnfitOwner(s, j.Origin)
	switch {
	// If MayRun is not empty, the service may have moved, so the later cases first ask the nodes whether they
	// run it.
	case policy == "disable" && len(s.MayRun) == 0:
		m.transition(s, cluster.Disabled)
		m.finish(s, cluster.Success)
	case m.Locked:
		m.note(j.Origin, "warning", "Not initiating failover of %s: Resource groups locked!", s.name)
		m.transition(s, cluster.Stopped)
		m.finish(s, cluster.TryAgain)
	case m.inMaintenance(): // a migration has found the VM stopped
		m.transition(s, cluster.Stopped)
		m.finish(s, cluster.TryAgain)
	case !m.dependencyMet(s):
		m.note(j.Origin, "info", "Dependency for %s missing during recovery; marking as stopped", s.name)
		m.transition(s, cluster.Stopped)
		m.finish(s, cluster.DependencyRule)
	case policy == "relocate":
		j.TryOtherNodes = true
		m.restartNow(s)
	case !m.exceeded(s, j.Origin):
		j.TryOtherNodes = m.passedOver(s, j.Origin)
		m.restartNow(s)
	case strings.Contains(policy, "disable"):
		m.note(j.Origin, "notice", "Restart threshold for %s exceeded; disabling", s.name)
		j.addReason(reason.New(whyRestartLimit))
		m.transition(s, cluster.Disabled)
		m.finish(s, cluster.Success)
	default:
		m.note(j.Origin, "notice", "Restart threshold for %s exceeded; attempting to relocate", s.name)
		j.addReason(reason.New(whyRestartLimit))
		j.TryOtherNodes = true
		m.restartNow(s)
	}
}

// exceeded counts one more restart on a node, and reports whether that exceeds max_restarts within
// restart_expire_time. If it does, the count is reset.
func (m *Manager) exceeded(s *service, id cluster.NodeID) bool {
	if s.conf.MaxRestarts <= 0 {
		return false
	}
	recent := s.History[id]
	if s.conf.RestartExpire > 0 {
		limit := m.Now - s.conf.RestartExpire.Milliseconds()
		recent = slices.DeleteFunc(recent, func(t Time) bool { return t <= limit })
	}
	if len(recent) >= s.conf.MaxRestarts {
		delete(s.History, id)
		return true
	}
	if s.History == nil {
		s.History = map[cluster.NodeID][]Time{}
	}
	s.History[id] = append(recent, m.Now)
	return false
}
