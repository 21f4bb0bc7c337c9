package rgmanager

import (
	"cmp"
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/model/cluster"
)

// The status, dry runs and the protection report use these functions to predict the outcome of operations.

// startObstacle returns why a start on a node is known to fail, or "" if no problem is known.
func (m *Manager) startObstacle(s *service, id cluster.NodeID) string {
	return cmp.Or(m.staleRecord(s, id), m.problems(s, id, preventsStart), m.mismatch(s, id), m.diskInUse(s, id))
}

// mayEject reports whether a job's start may leave out a deleted CD image, because no other node is left that could
// supply it.
func (m *Manager) mayEject(s *service, j *job) bool {
	if s.conf.VM == nil {
		return false
	}
	online := m.eligible()
	maySupply := func(id cluster.NodeID) bool {
		left := id != j.Node && !j.Tried.Has(id)
		return left && !m.hasProblem(s, id, isDeletedMedium) && m.startObstacle(s, id) == "" && m.fit(s, id, online).Allowed()
	}
	return j.Retry || !slices.ContainsFunc(online, maySupply)
}

// staleRecord returns why a node cannot start a VM from its record, or "" if it can.
func (m *Manager) staleRecord(s *service, id cluster.NodeID) string {
	if why := m.knownStale(s.name); why != "" && m.holder(s.name) != id {
		return "the VM record is stale: " + why
	}
	return ""
}

// defect returns the problem that a VM would have after it moves between two nodes and starts successfully,
// such as a disk that is not shared. Both results are empty if no problem is known.
func (m *Manager) defect(s *service, from, to cluster.NodeID) (cluster.RiskKind, string) {
	on := func(id cluster.NodeID, class func(*cluster.Problem) bool) string {
		return "on " + m.nodeName(id) + ", " + m.problems(s, id, class)
	}
	switch {
	case m.hasProblem(s, from, isUnshared):
		return cluster.RiskUnshared, on(from, isUnshared)
	case m.hasProblem(s, to, isUnshared):
		return cluster.RiskUnshared, on(to, isUnshared)
	case m.hasProblem(s, to, isLostUplink):
		return cluster.RiskNetwork, on(to, isLostUplink)
	case m.hasProblem(s, to, func(p *cluster.Problem) bool { return p.Cause == cluster.CauseLeftOut }):
		return cluster.RiskLeftOut, on(to, isDeletedMedium)
	case m.hasProblem(s, to, isDeletedMedium):
		return cluster.RiskMedium, on(to, isDeletedMedium)
	case s.Trials.Failures[to] != "":
		return cluster.RiskPlacement, "its last start on " + m.nodeName(to) + " failed (" + s.Trials.Failures[to] + "); after the repair, relocate it there"
	}
	return "", ""
}

// predict returns why an operation is known to fail, or "" if no problem is known.
func (m *Manager) predict(a Action) string {
	switch a := a.(type) {
	case Start:
		if s := m.Services[a.Service]; s != nil {
			return cmp.Or(m.startObstacle(s, a.On), m.mountObstacle(s, a.On))
		}
	case Migrate:
		if s := m.Services[a.Service]; s != nil {
			return m.problems(s, a.To, m.forbidden(s, a.On, a.To, true))
		}
	}
	return ""
}

// notReady returns why a node would not run a VM correctly, or "" if no problem is known.
func (m *Manager) notReady(s *service, id cluster.NodeID) string {
	if id == s.Owner {
		return m.problems(s, id, preventsStart)
	}
	_, defect := m.defect(s, s.Owner, id)
	return cmp.Or(m.startObstacle(s, id), m.problems(s, id, anyProblem), defect)
}

// showReadiness sets NotReady and NoFailoverTarget in the status of a service. A member that has
// reported no problem counts as a working target.
func (m *Manager) showReadiness(shown *cluster.Service, s *service, online cluster.NodeIDs, anyProblems bool) {
	if anyProblems || s.conf.VM == nil || m.knownStale(s.name) != "" {
		for _, id := range m.allowedNodes(s) {
			if text := m.notReady(s, id); text != "" {
				shown.NotReady = append(shown.NotReady, cluster.NotReady{Node: id, Reason: text})
			}
		}
	}
	if s.State != cluster.Started {
		return
	}
	online = m.withReserve(online)
	remains := func(o *service, id cluster.NodeID) bool { return o.takes(id) && !m.stopsWithNode(o, s.Owner) }
	for _, id := range online {
		works := id != s.Owner && (len(shown.NotReady) == 0 || m.notReady(s, id) == "")
		if works && m.fitBeside(s, id, online, remains).Allowed() {
			return
		}
	}
	allowed := m.allowedNodes(s)
	if shown.NoFailoverTarget = len(allowed) > 1; !shown.NoFailoverTarget {
		return
	}
	shown.NotReady = nil
	for _, id := range allowed {
		text := m.notReady(s, id)
		if id != s.Owner {
			text = cmp.Or(text, m.absence(id), m.explain(s, m.fitBeside(s, id, online, remains)).String())
		}
		if text != "" {
			shown.NotReady = append(shown.NotReady, cluster.NotReady{Node: id, Reason: text})
		}
	}
}

// awaitedVictim returns cluster.Service.AwaitedNode.
func (m *Manager) awaitedVictim(s *service) cluster.NodeID {
	switch {
	case len(s.MayRun) == 0 || !all(s.MayRun, m.MustBeFenced):
		return 0
	case s.MayRun.Has(s.LastOwner):
		return s.LastOwner
	}
	return s.MayRun[0]
}

// stopsWithNode reports whether the failure of a node stops a service through its dependencies.
func (m *Manager) stopsWithNode(s *service, id cluster.NodeID) bool {
	for range m.dependent { // limit the iterations, because dependencies may form a cycle
		needed := m.Services[s.conf.Depend]
		if needed == nil || s.Frozen || m.softDependency(s) {
			return false
		}
		if needed.Owner == id {
			return true
		}
		s = needed
	}
	return false
}

// allowedNodes returns the nodes on which cluster.conf lets a service run.
func (m *Manager) allowedNodes(s *service) cluster.NodeIDs {
	return filter(m.nodeIDs(), func(id cluster.NodeID) bool {
		score, _ := s.domain.Score(id, 0, m.nodeIDs())
		return score != placement.Illegal
	})
}

// absence returns the reason why a node accepts no services, for the common cases.
func (m *Manager) absence(id cluster.NodeID) string {
	switch n := m.node(id); {
	case !n.Online:
		return "the node is offline"
	case !n.isMember():
		return "cmand is not running"
	case n.ManagerStopped:
		return "rgmanager is stopped"
	case n.Drained:
		return "the node is drained"
	default:
		return n.Problem.String()
	}
}

// hostProblem describes the first problem that makes a node unfit for every VM, or returns "".
func (m *Manager) hostProblem(id cluster.NodeID) string {
	for _, p := range m.node(id).Health.Problems {
		if len(p.Services) == 0 && harmsRunningVM(&p) {
			return p.Text
		}
	}
	return ""
}
