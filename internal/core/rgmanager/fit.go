package rgmanager

import (
	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// toPlace returns the facts about a service that package placement needs.
func (m *Manager) toPlace(s *service) placement.Service {
	return placement.Service{Domain: s.domain, Owner: s.Owner, Grouped: s.group != nil, Constrained: m.constrained(s)}
}

// nodeFacts returns the facts about a node that are needed to place a service. `occupies` decides which
// services count as being on the node when checking for conflicts with exclusive services.
func (m *Manager) nodeFacts(s *service, id cluster.NodeID, occupies func(*service, cluster.NodeID) bool) placement.Node {
	return placement.Node{ID: id, Unavailable: m.unavailable(id), Rival: m.rival(s, id, occupies),
		AwaitsLibvirt: m.awaitsLibvirt(s, id), Fitness: m.fitness(s, id), NoCapacity: m.lacksCapacity(s, id)}
}

// loads implements placement.Loads: a node's number of services, and whether it may begin another start.
type loads struct{ m *Manager }

func (l loads) Services(id cluster.NodeID) int  { return l.m.serviceCount(id) }
func (l loads) CanStart(id cluster.NodeID) bool { return l.m.hasSlot(startSlot, id) }

// facts implements placement.Facts for one service.
type facts struct {
	loads
	s *service
}

func (f facts) Node(id cluster.NodeID) placement.Node {
	return f.m.nodeFacts(f.s, id, (*service).takes)
}
func (f facts) Fitness(id cluster.NodeID) placement.Fitness { return f.m.fitness(f.s, id) }
func (f facts) Peers(id cluster.NodeID) int                 { return f.m.peers(f.s, id) }
func (f facts) Memory(id cluster.NodeID) int64              { return f.m.loadWith(f.s, id) }

// fit applies all placement filters to one node. `online` is the set of nodes that the caller chooses from,
// usually Manager.eligible.
func (m *Manager) fit(s *service, id cluster.NodeID, online cluster.NodeIDs) placement.Verdict {
	return m.fitBeside(s, id, online, (*service).takes)
}

// fitBeside is like Manager.fit, but `occupies` decides which services count as being on the node when
// checking for conflicts with exclusive services.
func (m *Manager) fitBeside(s *service, id cluster.NodeID, online cluster.NodeIDs, occupies func(*service, cluster.NodeID) bool) placement.Verdict {
	return placement.Fit(m.toPlace(s), m.nodeFacts(s, id, occupies), online)
}

// rater returns a function that rates a node for a service, using placement.Rate.
func (m *Manager) rater(s *service, online cluster.NodeIDs) func(cluster.NodeID) placement.Verdict {
	return placement.Rate(m.toPlace(s), facts{loads{m}, s}, online)
}

// unavailable returns why a node accepts no services, or "" if it accepts them.
func (m *Manager) unavailable(id cluster.NodeID) reason.Code {
	switch n := m.node(id); {
	case n.victim():
		return whyBeingFenced
	case !n.isMember():
		return whyOffline
	case n.leaves():
		return whyLeaving
	case m.Stopping:
		return whyClusterStopping
	case n.PendingEviction != nil:
		return whyEvictionPending
	case n.ManagerStopped:
		return whyManagerStopped
	case n.Drained:
		return whyDrained
	}
	return m.unprepared(id)
}

// unprepared returns why a member cannot run services yet, or "" if it can.
func (m *Manager) unprepared(id cluster.NodeID) reason.Code {
	switch n := m.node(id); {
	case !n.hasReported():
		return whyNotProbed
	case n.fabricFenced():
		return whyFabricFenced
	case n.watchdogUnstored():
		return whyWatchdogUnstored
	case m.excluded(id):
		return whyNotUnfenced
	case n.storageBlocks():
		return whyStorageNotReady
	}
	return ""
}

// eligible returns the nodes that accept services, sorted.
func (m *Manager) eligible() cluster.NodeIDs {
	return filter(m.nodeIDs(), func(id cluster.NodeID) bool { return m.unavailable(id) == "" })
}
