package rgmanager

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Protection simulates the failure of each node in a copy of the manager, and reports the started services
// that would not recover. The simulation first completes the operations in progress. `deviceProblem` says why
// the quorum device is unreliable; it is the only input that is not replicated.
func (m *Manager) Protection(deviceProblem string) (cluster.Protection, error) {
	report := cluster.Protection{Risks: []cluster.Risk{}}
	m.addFencingDefects(&report)
	m.addTwinHosts(&report)
	for id, n := range m.allNodes {
		if len(n.Health.Degraded) > 0 {
			text := m.nodeName(id) + " has lost a path to " + cluster.Abbreviate(n.Health.Degraded) + "; I/O continues on the other paths"
			report.Defects = append(report.Defects, cluster.Defect{Node: m.nodeName(id), Kind: cluster.DefectStoragePath, Text: text})
		}
		if i := slices.IndexFunc(m.order, func(s *service) bool { return s.Owner == id && m.restartsToMove(s) }); i >= 0 {
			text := m.order[i].name + " cannot migrate: " + m.cpuRefusal(m.order[i], m.migrationTarget(m.order[i])).String()
			report.Defects = append(report.Defects, cluster.Defect{Node: m.nodeName(id), Kind: cluster.DefectMigration, Text: text})
		}
	}
	t, err := m.settled()
	if err != nil {
		return report, err
	}
	m = t.m
	var examined []*service
	for _, s := range m.ranked {
		switch {
		case s.State != cluster.Started || s.removed:
		case len(m.conf.Nodes) == 1 || s.domain.Restricted && len(s.domain.Members) == 1:
			report.Pinned = append(report.Pinned, s.name)
		default:
			examined = append(examined, s)
		}
	}
	report.Services = len(examined)
	for _, s := range examined {
		if s.conf.VM == nil && slices.ContainsFunc(m.allowedNodes(s), func(id cluster.NodeID) bool { return id != s.Owner && m.unproven(s, id) }) {
			report.Unproven = append(report.Unproven, s.name)
		}
	}
	for _, id := range m.nodesWhere(func(n *node) bool { return n.Online }) {
		risks, err := m.risks(id, examined, deviceProblem)
		if err != nil {
			return report, err
		}
		report.Risks = append(report.Risks, risks...)
		if m.node(id).FenceCheck == nil && len(m.conf.Nodes) > 1 {
			report.FenceUnchecked = append(report.FenceUnchecked, m.nodeName(id))
		}
	}
	return report, nil
}

// risks returns the risks that the failure of one node poses. Services that are at risk for the same cause
// are listed in one Risk.
func (m *Manager) risks(id cluster.NodeID, examined []*service, deviceProblem string) (risks []cluster.Risk, err error) {
	add := func(kind cluster.RiskKind, cause string, services ...*service) {
		for _, s := range services {
			i := slices.IndexFunc(risks, func(r cluster.Risk) bool { return r.Cause == cause })
			if i < 0 {
				i, risks = len(risks), append(risks, cluster.Risk{Node: m.nodeName(id), Kind: kind, Cause: cause})
			}
			risks[i].Services = append(risks[i].Services, s.name)
		}
	}
	own := filter(examined, func(s *service) bool { return s.Owner == id })
	if m.inMaintenance() {
		add(cluster.RiskSuspended, "maintenance mode suspends recovery", own...)
		return risks, nil
	}
	if cause := m.quorumRisk(deviceProblem, id); cause != "" {
		add(cluster.RiskQuorum, cause, examined...)
		return risks, nil
	}
	if cause := m.fencingRisk(id); cause != "" {
		add(cluster.RiskFencing, cause, own...)
	}
	t, err := m.forecast()
	if err != nil {
		return nil, err
	}
	t.lose(cluster.NodeIDs{id}, nil)
	for _, s := range examined {
		if kind, cause := m.riskAfter(t, s); kind != "" {
			add(kind, cause, s)
		}
	}
	return risks, nil
}

// riskAfter returns why a service would not work after a simulated failure. Both results are empty if it would.
func (m *Manager) riskAfter(t *dryRun, before *service) (cluster.RiskKind, string) {
	s := t.m.Services[before.name]
	switch kind, defect := m.defect(before, before.Owner, s.Owner); {
	case s.State != cluster.Started:
		kind, cause := t.m.whyLost(s)
		if m.hasProblem(before, before.Owner, isUnshared) { // a missing disk alone would suggest copying it
			cause += "; " + defect
		}
		return kind, cause
	case s.Owner == before.Owner:
	case defect != "":
		return kind, defect
	case t.m.lacksMemory(s, s.Owner):
		return cluster.RiskOvercommit, t.m.shortfall(s, s.Owner).String()
	}
	return "", ""
}

// retryUnplaced expires the back-off of the VMs for which no node was found. A later step of the recovery,
// such as the stop of an exclusive dependent service, may have freed a node.
func (t *dryRun) retryUnplaced() {
	for _, s := range t.m.ranked {
		if b := s.Backoff; b.Timer != (Op{}) && !b.Reported && t.m.awaitsRetry(s) {
			t.step(Elapsed{Wait: b.Timer, At: t.m.Now})
			t.run()
		}
	}
}

// quorumRisk returns why the other nodes would have no quorum if some nodes failed, or "" if they would keep it.
func (m *Manager) quorumRisk(deviceProblem string, lost ...cluster.NodeID) string {
	ring := m.nodesWhere(func(n *node) bool { return n.Online })
	rest := slices.DeleteFunc(slices.Clone(ring), cluster.NodeIDs(lost).Has)
	if len(rest) == 0 {
		return "no other node is online"
	}
	switch t := m.conf.Tally(rest, ring, m.ExpectedOverride); {
	case !t.Enough():
		return fmt.Sprintf("quorum needs %d votes and %d would remain", t.Needed, t.Votes())
	case !t.EnoughWithoutDevice() && deviceProblem != "":
		return "quorum would depend on the quorum device, which is unavailable: " + deviceProblem
	}
	return ""
}

// fencingRisk returns why a node cannot be fenced automatically, or "" if no problem is known.
func (m *Manager) fencingRisk(id cluster.NodeID) string {
	cause := m.nodeName(id) + " has no fence device"
	for _, method := range m.methods(id) {
		switch ineffective := m.ineffective(method, id, m.memberAfter(id)); {
		case len(method.Devices) == 0:
		case m.conf.KindOf(method) == conf.FenceManual:
			cause = "fencing of " + m.nodeName(id) + " waits for fence_ack_manual"
		case m.selfFencing(method) && m.selfFence(id) == 0:
			cause = "the watchdog cannot fence " + m.nodeName(id)
		case !ineffective.IsZero():
			cause = ineffective.String()
		default:
			problem, _ := m.FenceProblem(id)
			return problem
		}
	}
	return cause
}

// whyLost explains why a service is not started after a simulated failure.
func (m *Manager) whyLost(s *service) (cluster.RiskKind, string) {
	switch {
	case s.Frozen:
		return cluster.RiskSuspended, "frozen services do not fail over"
	case m.Locked, !m.hooksDelay(s).IsZero():
		return cluster.RiskSuspended, m.downCause(s)
	}
	kind, causes := cluster.RiskPlacement, []string{}
	if why := m.whyFull(s, s.AwaitsCapacity); !why.IsZero() {
		if causes = append(causes, why.String()); why.Code == whyShortfall {
			kind = cluster.RiskMemory
		}
	}
	for _, id := range m.eligible() {
		if problem := cmp.Or(m.startObstacle(s, id), m.mountObstacle(s, id)); problem != "" && len(causes) < maxOthers {
			causes = append(causes, "on "+m.nodeName(id)+", "+problem)
		}
	}
	if len(causes) == 0 {
		return kind, m.downCause(s)
	}
	return kind, strings.Join(causes, "; ")
}

// forecast returns a simulation on a copy of the manager. Unlike a dry run, it simulates no user request. A
// rebalance or rolling reboot in progress does not continue in the copy.
func (m *Manager) forecast() (*dryRun, error) {
	copied, err := m.clone()
	if err == nil {
		copied.Rebalance, copied.planHeld = nil, true
	}
	return &dryRun{m: copied}, err
}

// clone is a faster equivalent of Snapshot followed by Restore. Idle services without a restart history are
// copied shallowly instead of being encoded. That is safe because the restart history is the only data of an
// idle service that is modified in place.
func (m *Manager) clone() (*Manager, error) {
	c := &Manager{protocol: m.protocol, conf: m.conf, state: state{Services: make(map[string]*service, len(m.Services))}}
	rest := m.state
	rest.Config, rest.VMRecords, rest.Services = "", nil, map[string]*service{}
	for name, s := range m.Services {
		if s.Job != nil || len(s.Queue) > 0 || len(s.History) > 0 {
			rest.Services[name] = s
		} else {
			c.Services[name] = new(*s)
		}
	}
	data, err := json.Marshal(rest)
	if err == nil {
		err = json.Unmarshal(data, &c.state)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot copy the cluster state: %v", err)
	}
	c.Config, c.VMRecords = m.Config, maps.Clone(m.VMRecords)
	c.index()
	return c, nil
}
