package rgmanager

import (
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// evaluate considers starting every service on the eligible nodes (docs/dev/rhcs/rgmanager.md, "Events and
// what they trigger"). The service with the lowest priority number is considered first. Among equally
// suitable nodes, the least loaded one is preferred, and then the lowest node ID.
func (m *Manager) evaluate() {
	m.askAbsentNodes()
	m.considerThose(func(*service) bool { return true })
}

// considerThose is like Manager.evaluate, but only for the services that the predicate selects.
func (m *Manager) considerThose(which func(*service) bool) {
	online := m.eligible()
	m.placeEach(m.ranked, func(s *service) {
		if which(s) {
			m.consider(s, online)
		}
	})
}

// transitional reports whether a state is an intermediate one, which a service can leave only through a
// job.
func transitional(st cluster.State) bool {
	switch st {
	case cluster.Starting, cluster.Stopping, cluster.Recoverable, cluster.Recovering:
		return true
	}
	return false
}

// unaccounted reports whether a service needs a job of kind look, which asks all nodes whether they run it.
// Every start asks them too, so the job is needed if the service may be running and is not about to start.
// `blocked` is true if no service can start at present.
func (m *Manager) unaccounted(s *service, blocked bool) bool {
	if s.State != cluster.Uninitialized {
		return s.State == cluster.Stopped && s.removed && len(s.MayRun) > 0
	}
	held := s.Frozen || blocked
	// Placement by memory or anti-affinity needs the nodes' answers first. They give the memory size of the
	// service and show where it is not running.
	unmeasured := m.constrained(s)
	return len(s.MayRun) > 0 && (s.removed || held || unmeasured || m.unwanted(s))
}

// consider starts a stopped service. If the state of the service is unknown, for example because its job was
// abandoned when a node went down, `consider` asks all nodes whether they run it instead. It does nothing
// while a node that cannot be queried may be running the service or may have a newer VM record
// (Manager.blockers). It is called again when those nodes have answered or are fenced.
func (m *Manager) consider(s *service, online cluster.NodeIDs) {
	if !m.Quorate || s.Job != nil || len(s.DuplicateOn) > 1 || m.barred(s, defersSearch) {
		return
	}
	blocked := len(online) == 0 || m.barred(s, defersPlacement)
	if transitional(s.State) || m.unaccounted(s, blocked) {
		if len(s.MayRun) > 0 {
			m.begin(s, &job{Kind: locateOnly, Origin: s.MayRun[0], Why: reason.New(whyStateUnknown)})
			return
		}
		m.transition(s, cluster.Stopped)
	}
	inactive := s.State == cluster.Stopped || s.State == cluster.Uninitialized
	if !inactive || s.removed {
		return
	}
	switch {
	case m.unwanted(s):
		m.transition(s, cluster.Disabled)
	case s.State == cluster.Uninitialized:
		m.transition(s, cluster.Stopped)
	}
	if blocked {
		return
	}
	ids := m.candidates(s, online)
	if len(ids) == 0 {
		if m.startable(s) {
			m.awaitCapacity(s, online)
		}
		// Until the nodes have answered, the service keeps its exclusive rivals off them, and may depend on one of those.
		blocksRivals := s.State == cluster.Stopped
		if len(s.MayRun) > 0 && (m.startable(s) || blocksRivals) {
			m.begin(s, &job{Kind: locateOnly, Origin: s.MayRun[0], Why: reason.New(whyNoNodeMayRun)})
		}
		return
	}
	if slices.Contains(ids, s.Home) { // the node that a drain or shutdown moved it from is available again
		ids = cluster.NodeIDs{s.Home}
	}
	ids = placement.WithRoom(facts{loads{m}, s}, ids)
	chosen := placement.Start(m.toPlace(s), facts{loads{m}, s}, ids, m.conf.Limits.Starts)
	if chosen == 0 {
		m.awaitSlot(s, startSlot, ids...)
		return
	}
	m.begin(s, &job{Kind: start, Origin: chosen, Tried: s.spared(), Why: m.why(s, chosen, online)})
}

// considerLater calls Manager.consider once the current event handler has returned, after the requests that
// were queued behind the service's job.
func (m *Manager) considerLater(s *service) {
	m.laterWith(s, func() { m.consider(s, m.eligible()) })
}

// considerRivals is called when s turns out not to run on a node. It reconsiders the services that the
// exclusive rule kept off that node while s might have been running there.
func (m *Manager) considerRivals(s *service) {
	if len(m.exclusive) == 0 {
		return
	}
	m.later(func() { m.considerThose(s.rivals) })
}

// startRivals is called when a job of s has ended. It starts the services that the exclusive rule has kept off a node
// that s may have left. A service that an administrator has stopped stays stopped.
func (m *Manager) startRivals(s *service) {
	if len(m.exclusive) == 0 || s.Job != nil {
		return
	}
	m.considerThose(func(o *service) bool { return s.rivals(o) && m.startOwed(o) })
}

// rivals reports whether the exclusive rule keeps two services apart.
func (s *service) rivals(o *service) bool {
	return o != s && (s.conf.Exclusive > 0 || o.conf.Exclusive > 0)
}
