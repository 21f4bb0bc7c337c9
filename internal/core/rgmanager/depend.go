package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// dependencyMet reports whether a service's dependency is started on a node that can report its state. A
// dependency that cluster.conf does not list counts as met.
func (m *Manager) dependencyMet(s *service) bool {
	o := m.Services[s.conf.Depend]
	return o == nil || o.State == cluster.Started && m.hasReportedService(o, o.Owner)
}

// unmet returns the reason why dependencyMet is false.
func (m *Manager) unmet(s *service) reason.Reason {
	if o := m.Services[s.conf.Depend]; o.State == cluster.Started {
		return reason.New(whyDependencyUnreachable, s.conf.Depend, m.nodeName(o.Owner))
	}
	return reason.New(whyDependencyStopped, s.conf.Depend)
}

// dependants starts the services that depend on the named service, or moves them back to the node that they
// had to leave (service.Home). It does nothing unless the named service is started.
func (m *Manager) dependants(name string) {
	online := m.eligible()
	for _, s := range m.dependent {
		if s.conf.Depend == name && m.dependencyMet(s) {
			m.consider(s, online)
			m.prompt(s)
		}
	}
}

// enforceDependencies stops each running service that has lost its dependency, whatever the cause. A
// service that has a job is stopped after the job ends. A queued migration is cancelled.
func (m *Manager) enforceDependencies() {
	if m.inMaintenance() || !m.Quorate {
		return
	}
	for _, s := range m.dependent {
		if !m.dependencyLost(s) || m.pinned(s, forDependencyStop) != unpinned {
			continue
		}
		if j := s.Job; j != nil && j.Phase == queued && j.Then == migrating {
			j.addReason(reason.New(whyDependencyStopped, s.conf.Depend))
			m.finish(s, cluster.DependencyRule)
			continue // Manager.finishStep calls enforceDependencies again after running the deferred work
		}
		if s.Job == nil {
			m.note(s.Owner, "warning", "Stopping service %s: Dependency missing", s.name)
			needed := m.Services[s.conf.Depend]
			planned := !m.shouldRun(needed) || needed.StopRequested || needed.Job != nil && m.requested(needed.Job)
			m.begin(s, &job{Kind: stop, Origin: s.Owner, FollowsRequest: planned, Why: reason.New(whyDependsOn, s.conf.Depend)})
		}
	}
}

// dependencyLost reports whether a service's hard dependency has stopped or failed. A dependency that is
// still stopping does not count until the stop completes. A dependency that has not been probed yet does not
// count either, because it may be running. With outage_timeout, so may one on a lost node that is not fenced yet.
func (m *Manager) dependencyLost(s *service) bool {
	o := m.Services[s.conf.Depend]
	if o == nil || m.softDependency(s) {
		return false
	}
	stillStopping := o.State == cluster.Stopping && o.Job != nil
	unprobed := o.State == cluster.Uninitialized && len(o.MayRun) > 0
	mayReturn := o.State == cluster.Recoverable && len(o.MayRun) > 0 && m.ridesOutages()
	return o.State != cluster.Started && !stillStopping && !unprobed && !mayReturn
}

// softDependency reports whether a service needs its dependency only to start.
func (m *Manager) softDependency(s *service) bool {
	return m.conf.CentralProcessing && s.conf.DependMode == "soft"
}

// outlivesDependency reports whether a service may keep running but could not start again.
func (m *Manager) outlivesDependency(s *service) bool {
	return m.softDependency(s) && !m.dependencyMet(s)
}
