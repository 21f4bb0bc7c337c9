package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// partial records whether a service is running without some of its resources
// (docs/dev/rhcs/services.md, "Independent and non-critical subtrees").
func (m *Manager) partial(ev Partial) {
	s := m.Services[ev.Service]
	if s == nil || s.Owner != ev.Node || s.State != cluster.Started || s.LastOp != ev.Op || s.Job != nil {
		return
	}
	s.FailedResources = ev.Resources
	if ev.Partial {
		s.Failure = nil // an earlier failure is not the cause
		m.failed(s, ev.Node, ev.Failure)
		m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryDegraded, From: ev.Node, To: ev.Node, Result: cluster.Failure}, reason.Literal(m.degradedCause(s)))
	}
	if s.Partial = ev.Partial; s.Partial {
		m.note(ev.Node, "notice", "Note: Some non-critical resources were stopped during recovery.")
		m.note(ev.Node, "notice", "Run 'clusvcadm -c %s' to restore them to operation.", ev.Service)
	}
}

// planConvalesce plans clusvcadm -c, which restarts the non-critical resources that were stopped after a
// failure (docs/dev/rhcs/clusvcadm.md, "What each request does, by service state": Convalesce).
func (m *Manager) planConvalesce(s *service) (*job, cluster.Result) {
	switch {
	case s.Frozen:
		return nil, cluster.FrozenService
	case s.State == cluster.Started && !s.Partial:
		return nil, cluster.AlreadyRunning
	case s.State == cluster.Started && !m.node(s.Owner).hasReported():
		return nil, cluster.TryAgain // the owner would not receive the action
	case s.State == cluster.Started:
		return &job{Kind: convalesce, Origin: s.Owner}, 0
	case transitional(s.State), s.State == cluster.Migrating:
		return nil, cluster.TryAgain
	}
	return nil, cluster.InvalidOperation
}

// convalesceOn tells the owner to restart the stopped resources. The service keeps running.
func (m *Manager) convalesceOn(s *service) {
	s.Job.Node, s.Job.Phase = s.Owner, convalescing
	m.note(s.Owner, "notice", "Repairing %s", s.name)
	m.do(Convalesce{Op: m.opOf(s), On: s.Owner, Service: s.name})
}

// convalesced handles the result of restarting a service's stopped resources (clusvcadm -c).
func (m *Manager) convalesced(s *service, ev Done) cluster.Result {
	if ev.Error != "" {
		m.note(s.Owner, "warning", "Failed to repair %s", s.name)
		return cluster.Failure
	}
	s.Partial = false
	m.note(s.Owner, "notice", "Repair of %s was successful", s.name)
	return cluster.Success
}
