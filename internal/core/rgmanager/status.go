package rgmanager

import (
	"cmp"
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Status returns the status that clustat shows on node local. The caller may keep the result.
func (m *Manager) Status(local cluster.NodeID) cluster.Status {
	st := cluster.Status{
		Cluster: cluster.Info{Name: m.conf.Name, ID: m.conf.ClusterID, Generation: m.Ring.Seq,
			ConfigVersion: m.conf.Version},
		Local:          local,
		Quorate:        m.Quorate,
		Members:        make([]cluster.Member, 0, len(m.Nodes)),
		Services:       make([]cluster.Service, 0, len(m.order)),
		ConfigReadable: true,
		Violations:     m.violations(),
		Balance:        m.balanceStatus(),
		KeptRecords:    m.keptRecords(),
		Reboot:         m.rebootStatus(),
		Manager:        cluster.Manager{Running: true, Locked: m.Locked, Maintenance: m.maintenancePhase(), Stopping: m.Stopping, StopMigrates: m.stopMigrates()},
	}
	if !m.Quorate {
		st.Manager.ServiceRefusal, st.Manager.MemberRefusal = cluster.NoQuorum, cluster.NoQuorum
	}
	member := func(id cluster.NodeID, name string, configured bool) {
		n := m.node(id)
		st.Members = append(st.Members, cluster.Member{Name: name, ID: id, Configured: configured,
			Known: configured || n.Online || n.isMember(), Online: n.Online, Local: id == local, Manager: n.isMember() && !n.leaves() && !m.excluded(id),
			Drained: n.Drained, ManagerStopped: n.ManagerStopped && n.isMember(),
			Problem: cmp.Or(m.memberProblem(id), m.hostProblem(id)), ClockOffset: m.offset(n), Capacity: m.capacity(id),
			NeededForQuorum: m.stopsCluster(id), Restarting: n.Restarting, Flapping: m.flaps(n), LeftRunning: m.holdingOrphans(id),
			Damage: n.damage(), BootConflicts: m.bootConflicts(n), OlderConfig: m.olderConfig(n)})
		m.showStorage(&st.Members[len(st.Members)-1])
	}
	for _, n := range m.conf.Nodes {
		member(n.ID, n.Name, true)
	}
	if i := slices.IndexFunc(st.Members, func(o cluster.Member) bool { return o.Local }); i >= 0 && m.Stale.Waits() {
		st.Members[i].Problem = m.StaleProblem()
	}
	for _, id := range m.nodeIDs() {
		if m.conf.NodeByID(id) == nil {
			member(id, m.nodeName(id), false)
		}
		if m.node(id).victim() {
			st.Fencing = append(st.Fencing, m.fencingStatus(id))
		}
	}
	online, anyProblems := m.eligible(), m.anyProblems()
	mirroring := m.nodesWhere((*node).hasReplicas)
	for _, s := range m.order {
		svc := cluster.Service{Name: s.name, State: s.State, Flags: s.flags(),
			Owner: s.Owner, LastOwner: s.LastOwner, Restarts: s.Restarts, LastTransition: m.Shown(s.Changed) / 1000,
			Failure: m.shownFailure(s, 0), Manual: !s.conf.Autostart, MaxRestarts: s.conf.MaxRestarts, Domain: s.domain.Name, Incident: m.incident(s)}
		if len(s.DuplicateOn) > 1 {
			svc.DuplicateOn = s.DuplicateOn
		}
		svc.Record, svc.Size, svc.AwaitsCapacity = m.RecordStatus(s.name), s.Demand.Size, len(s.AwaitsCapacity) > 0
		if s.Partial {
			svc.FailedResources = s.FailedResources
		}
		svc.Suspended = svc.Incident != nil && s.Impairment.Fault == cluster.FaultSuspended // without an incident, the report may be old
		m.showReadiness(&svc, s, online, anyProblems)
		svc.PendingMove, svc.Busy, svc.DiskMove = m.pendingMove(s, online), s.Busy, s.DiskMove
		if svc.WaitsFor, svc.Booting = s.waitsFor(), s.booting(); s.needsPings() {
			svc.Agent = s.Agent
		}
		svc.Unready = s.overdue()
		if svc.Incident != nil {
			svc.AwaitedNode = m.awaitedVictim(s)
			svc.Discrepancy = s.Impairment.Discrepancy.Kind
		}
		svc.Retrying = m.awaitsRetry(s) || s.Job != nil && s.Job.Retry
		svc.Mirrors = m.mirrorsOf(s, mirroring)
		st.Services = append(st.Services, svc)
	}
	(&comingRemedies{m: m}).show(st.Services)
	return st
}

func (m *Manager) fencingStatus(id cluster.NodeID) cluster.Fencing {
	n := m.node(id)
	v := n.Victim
	f := cluster.Fencing{Node: id, Since: m.Shown(v.Since) / 1000, Attempts: v.Attempts, LastError: v.Error.String(), Running: m.foundRunning(id)}
	f.NoDevice = !slices.ContainsFunc(m.methods(id), m.usesDevice)
	for _, a := range v.Tried {
		f.Tried = append(f.Tried, a.shown())
	}
	if n.State == fencing || n.State == fenceClaimed {
		f.By = v.By
	}
	if n.State == fenceClaimed && !n.Online { // an agent has succeeded, so earlier failures no longer cause the wait
		f.Attempts, f.LastError = 0, ""
	}
	return f
}

// Names returns the full names of all services, sorted.
func (m *Manager) Names() []string { return slices.Sorted(maps.Keys(m.Services)) }

// Ownership is the part of a service's state that the daemon needs to monitor the service.
type Ownership struct {
	Owner   cluster.NodeID
	Started bool // the service is started and has no job
	Op      Op   // the service's latest operation
}

// Ownership returns a service's owner, latest operation and whether it is started. The result is unrelated to VM
// records. It returns false if there is no such service.
func (m *Manager) Ownership(name string) (Ownership, bool) {
	s := m.Services[name]
	if s == nil {
		return Ownership{}, false
	}
	return Ownership{Owner: s.Owner, Started: s.State == cluster.Started && s.Job == nil, Op: s.LastOp}, true
}

// Incarnation returns the number of the latest cmand process that joined from a node, even if it has since
// left. It returns 0 if none has joined. A report that a node is off applies to one incarnation only.
func (m *Manager) Incarnation(id cluster.NodeID) uint64 { return m.node(id).Incarnation }

// Member returns a member as the latest view described it. If the node is not a member, only the Node field
// is set.
func (m *Manager) Member(id cluster.NodeID) Member {
	if n := m.node(id); n.isMember() {
		return Member{Node: id, Incarnation: n.Incarnation, BootID: n.BootID, Unfenced: n.unfenced(), Watchdog: n.Watchdog, Installation: n.Installation}
	}
	return Member{Node: id}
}

// FabricFenced reports whether a node was fabric-fenced and has not rebooted since.
func (m *Manager) FabricFenced(id cluster.NodeID) bool { return m.node(id).fabricFenced() }

// Released reports whether a node's cmand may exit.
func (m *Manager) Released(id cluster.NodeID) bool { return m.node(id).State == released }

// ReplyPending reports whether a request is still to be answered.
func (m *Manager) ReplyPending(id string) bool {
	if m.Switch != nil && m.Switch.Request.ID == id {
		return true
	}
	if m.Rebalance != nil && m.Rebalance.Request.ID == id {
		return true
	}
	if m.Update != nil && m.Update.ID == id {
		return true
	}
	for _, n := range m.Nodes {
		if slices.ContainsFunc(n.Drain.requests(), func(r Request) bool { return r.ID == id }) {
			return true
		}
	}
	for _, s := range m.Services {
		if s.Job != nil && s.Job.Request != nil && s.Job.Request.ID == id ||
			slices.ContainsFunc(s.Queue, func(r Request) bool { return r.ID == id }) {
			return true
		}
	}
	return false
}
