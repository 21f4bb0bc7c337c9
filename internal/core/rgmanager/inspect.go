package rgmanager

import (
	"fangnetz/internal/core/placement"
	"fangnetz/internal/model/cluster"
)

// The functions in this file query the manager or put it into a given state. The daemon, scenarios and
// simulations use them.

// Activity describes a service's current job. It returns "" if the service has none.
func (m *Manager) Activity(name string) string {
	if s := m.Services[name]; s != nil && s.Job != nil {
		return s.Job.String()
	}
	return ""
}

// Moving reports whether a migration of a service may be in progress. During a migration, the VM exists on
// two nodes.
func (m *Manager) Moving(name string) bool {
	s := m.Services[name]
	return s != nil && s.Job != nil && (s.Job.Phase == migrating || s.Job.Phase == settling)
}

// Keeps reports whether a service prevents a node from leaving. An uninitialized one does, because it may run there.
func (m *Manager) Keeps(name string, id cluster.NodeID) bool {
	s := m.Services[name]
	return s != nil && s.MayRun.Has(id) && !unmanaged(s)
}

// MayRunOn returns the nodes that may be running a service. The caller must not modify the list.
func (m *Manager) MayRunOn(name string) cluster.NodeIDs {
	if s := m.Services[name]; s != nil {
		return s.MayRun
	}
	return nil
}

// Online returns the nodes in the corosync membership.
func (m *Manager) Online() cluster.NodeIDs { return m.online() }

// Passed returns the cluster time in milliseconds. Only differences between two values are meaningful.
func (m *Manager) Passed() Time { return m.Now }

// MustBeFenced reports whether a node is a victim, whose fencing is pending or in progress.
func (m *Manager) MustBeFenced(id cluster.NodeID) bool {
	return m.node(id).victim()
}

// TimerPending reports whether the timer that Wait action id started has neither expired nor been cancelled.
func (m *Manager) TimerPending(id Op) bool {
	w := m.Timers[id.N]
	return w != nil && w.Op == id
}

// BestTarget returns the node to which a service would be moved, excluding the given nodes. It returns
// false if no node may run the service.
func (m *Manager) BestTarget(name string, without cluster.NodeIDs) (cluster.NodeID, bool) {
	s := m.Services[name]
	if s == nil {
		return 0, false
	}
	online := m.eligible()
	candidates := filter(online, func(id cluster.NodeID) bool { return !without.Has(id) })
	return m.bestTarget(s, candidates, online)
}

// StartCandidates returns the nodes that would start a stopped service automatically, sorted. When checking
// for conflicts with exclusive services, it ignores services that are only about to start, as if all nodes
// decided at the same moment.
func (m *Manager) StartCandidates(name string) cluster.NodeIDs {
	s := m.Services[name]
	if s == nil {
		return nil
	}
	online := m.withoutRivals(s, m.eligible(), (*service).has)
	rate := m.rater(s, online)
	return filter(online, func(id cluster.NodeID) bool {
		running := id == s.Owner && s.State == cluster.Started
		return m.startable(s) && !running && rate(id).Score == placement.Best && m.rival(s, id, (*service).has) == ""
	})
}

// LoadState sets the manager's state from a status, and discards all work in progress. Online nodes that
// run a resource manager become ready, and the other nodes become down. A service may be running only
// where st shows it. Nodes and services that st does not list are unchanged.
func (m *Manager) LoadState(st cluster.Status) {
	m.Quorate, m.state.Formed, m.Locked = st.Quorate, true, st.Manager.Locked
	if st.Manager.Maintenance == cluster.InMaintenance {
		m.Maintenance = Maintenance{On: true, Disarmed: append(cluster.NodeIDs{}, m.nodeIDs()...)}
	}
	m.Timers, m.Update, m.Queued = map[uint64]*timer{}, nil, nil
	for _, member := range st.Members {
		n := &node{State: down, Drained: member.Drained, ManagerStopped: member.ManagerStopped}
		if member.Online && member.Manager {
			n = &node{State: ready, Online: true, Incarnation: m.nextOp().N, Drained: member.Drained, ManagerStopped: member.ManagerStopped}
		}
		m.Nodes[member.ID] = n
	}
	m.ids, m.ledger, m.activeSet = nil, nil, nil
	for _, svc := range st.Services {
		s := m.Services[svc.Name]
		if s == nil {
			continue
		}
		*s = service{configured: s.configured, observed: observed{State: svc.State, Owner: svc.Owner, LastOwner: svc.LastOwner}}
		s.setFlags(svc.Flags)
		s.Restarts, s.Changed = svc.Restarts, max(0, svc.LastTransition*1000-m.Shift)
		m.inferWant(s)
		switch {
		case s.Owner != 0:
			s.suspect(s.Owner)
		case s.State == cluster.Failed && m.node(s.LastOwner).isMember():
			s.suspect(s.LastOwner) // the service's stop failed on that node
		}
	}
}

// Consider evaluates every service for a single node, as each RHCS node did when it became ready, and
// returns the resulting actions. Step, in contrast, decides for all nodes at once.
func (m *Manager) Consider(id cluster.NodeID) []Action {
	m.actions, m.finds, m.slotUse, m.placed, m.work = nil, nil, nil, nil, nil
	for _, s := range m.order {
		switch {
		case s.Job != nil || s.State != cluster.Stopped && s.State != cluster.Recoverable:
		case m.unwanted(s) && !s.Frozen:
			m.transition(s, cluster.Disabled)
		case m.candidates(s, m.eligible()).Has(id):
			m.begin(s, &job{Kind: start, Origin: id})
		}
	}
	return m.actions
}
