package rgmanager

import "fangnetz/internal/model/cluster"

// partial notes whether a service runs without all of its resources (services,
// "Independent and non-critical subtrees").
func (m *Manager) partial(ev Partial) {
	s := m.Services[ev.Service]
	if s == nil || s.Owner != ev.Node || s.State != cluster.Started || s.LastOp != ev.Op || s.Job != nil {
		return
	}
	s.FailedResources = ev.Resources
	if ev.Partial {
		s.Failure = nil // an earlier failure is not the cause
		m.failed(s, ev.Node, ev.Failure)
		m.record(cluster.Entry{Service: s.name, What: "degraded", From: ev.Node, To: ev.Node, Result: cluster.Failure, Reason: m.degradedCause(s)})
	}
	if s.Partial = ev.Partial; s.Partial {
		m.note(ev.Node, "notice", "Note: Some non-critical resources were stopped during recovery.")
		m.note(ev.Node, "notice", "Run 'clusvcadm -c %s' to restore them to operation.", ev.Service)
	}
}

// planConvalesce starts the resources again that were given up (clusvcadm, "What
// each request does, by service state": Convalesce).
func (m *Manager) planConvalesce(s *service) (*job, cluster.Result) {
	switch {
	case s.Frozen:
		return nil, cluster.FrozenService
	case s.State == cluster.Started && !s.Partial:
		return nil, cluster.AlreadyRunning
	case s.State == cluster.Started && !m.node(s.Owner).answers():
		return nil, cluster.TryAgain // it would not hear of it
	case s.State == cluster.Started:
		return &job{Kind: convalesce, Origin: s.Owner}, 0
	case transitional(s.State), s.State == cluster.Migrating:
		return nil, cluster.TryAgain
	}
	return nil, cluster.InvalidOperation
}

// convalesceOn has the owner do that; the service keeps running.
func (m *Manager) convalesceOn(s *service) {
	s.Job.Node, s.Job.Phase = s.Owner, convalescing
	m.note(s.Owner, "notice", "Repairing %s", s.name)
	m.do(Convalesce{Op: m.opOf(s), On: s.Owner, Service: s.name})
}

// convalesced takes the end of a Convalesce.
func (m *Manager) convalesced(s *service, ev Done) cluster.Result {
	if ev.Error != "" {
		m.note(s.Owner, "warning", "Failed to repair %s", s.name)
		return cluster.Failure
	}
	s.Partial = false
	m.note(s.Owner, "notice", "Repair of %s was successful", s.name)
	return cluster.Success
}
