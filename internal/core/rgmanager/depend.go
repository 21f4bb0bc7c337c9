package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// dependencyMet reports whether what a service depends on is started, on a node that
// can say so; what cluster.conf does not have counts as met.
func (m *Manager) dependencyMet(s *service) bool {
	o := m.Services[s.conf.Depend]
	return o == nil || o.State == cluster.Started && m.answersFor(o, o.Owner)
}

// unmet says in words why dependencyMet is false.
func (m *Manager) unmet(s *service) reason.Reason {
	if o := m.Services[s.conf.Depend]; o.State == cluster.Started {
		return reason.New(whyDependencyUnreachable, s.conf.Depend, m.nodeName(o.Owner))
	}
	return reason.New(whyDependencyStopped, s.conf.Depend)
}

// dependants starts what waits for a service that may have been started.
func (m *Manager) dependants(name string) {
	online := m.eligible()
	for _, s := range m.dependent {
		if s.conf.Depend == name && m.dependencyMet(s) {
			m.consider(s, online)
			m.bringBack(s)
		}
	}
}

// enforceDependencies stops what runs without what it depends on, whatever has led to
// that, as soon as nothing else is being done with it.
func (m *Manager) enforceDependencies() {
	if m.paused() || !m.Quorate {
		return
	}
	for _, s := range m.dependent {
		stoppable := s.State == cluster.Started && !s.Frozen && len(s.DuplicateOn) < 2 && m.answersFor(s, s.Owner)
		if !stoppable || !m.dependencyLost(s) || m.storageHangs(s) {
			continue
		}
		if j := s.Job; j != nil && j.Phase == queued && j.Then == migrating {
			j.addReason(reason.New(whyDependencyStopped, s.conf.Depend))
			m.finish(s, cluster.DependencyRule)
			continue // it is looked at again when what follows has been done
		}
		if s.Job == nil {
			m.note(s.Owner, "warning", "Stopping service %s: Dependency missing", s.name)
			m.begin(s, &job{Kind: stop, Origin: s.Owner, Why: reason.New(whyDependsOn, s.conf.Depend)})
		}
	}
}

// dependencyLost reports whether what a service depends on has stopped, or has died. One
// that is being stopped may end first; one that no node has looked for yet may run.
func (m *Manager) dependencyLost(s *service) bool {
	o := m.Services[s.conf.Depend]
	if o == nil || m.softDependency(s) {
		return false
	}
	stillStopping := o.State == cluster.Stopping && o.Job != nil
	unprobed := o.State == cluster.Uninitialized && len(o.MayRun) > 0
	return o.State != cluster.Started && !stillStopping && !unprobed
}

// softDependency reports whether a service needs its dependency only to start.
func (m *Manager) softDependency(s *service) bool {
	return m.conf.CentralProcessing && s.conf.DependMode == "soft"
}

// outlivesDependency reports whether a service may keep running but could not start again.
func (m *Manager) outlivesDependency(s *service) bool {
	return m.softDependency(s) && !m.dependencyMet(s)
}
