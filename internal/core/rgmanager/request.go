package rgmanager

import (
	"cmp"
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// RequestID returns the ID that the Reply to an event carries, or "" if the event is not a request.
func RequestID(ev Event) string {
	switch ev := ev.(type) {
	case Request:
		return ev.ID
	case ManagerSwitched:
		return ev.ID
	case RebootRequest:
		return ev.ID
	case DLMFenceRequested:
		return ev.ID
	case ManualStart:
		return ev.ID
	case ReplicaStale:
		return ev.ID
	case Noted:
		return ev.ID
	case DevicesReplaced:
		return ev.ID
	case RecordRestored:
		return ev.ID
	case Proposed:
		return ev.ID
	case ReleaseProposed:
		return ev.ID
	case Acknowledged:
		return ev.ID
	case BackupReported:
		return ev.ID
	case Fenced:
		if ev.FenceNode != nil {
			return ev.FenceNode.ID
		}
	}
	return ""
}

// request starts the work for an administrator's request, or refuses it with the result code of RHCS
// (docs/dev/rhcs/clusvcadm.md, "What each request does, by service state").
func (m *Manager) request(r Request) {
	s := m.Services[r.Service]
	switch {
	case r.switchesMaintenance():
		m.switchMaintenance(r)
	case m.Quorate && m.inMaintenance() && !r.allowedInMaintenance():
		m.replyNow(&r, cluster.TryAgain, 0, m.maintenancePhase().Notice())
	case m.Stopping && !r.allowedInMaintenance():
		m.replyNow(&r, cluster.TryAgain, 0, reason.New(whyClusterStopping).String())
	case (r.Verb == cluster.Lock || r.Verb == cluster.Unlock) && r.Service == "":
		m.lock(r)
	case (r.Verb == cluster.Drain || r.Verb == cluster.Undrain) && r.Service == "":
		m.drain(r)
	case r.Verb == cluster.Rebalance:
		m.beginRebalance(r)
	case s == nil || s.removed && r.Verb != cluster.Disable:
		m.replyNow(&r, cluster.NoService, 0, "")
	case !m.Quorate:
		m.replyNow(&r, cluster.NoQuorum, 0, "")
	case s.waits():
		m.withdrawStart(s)
		m.request(r)
	case m.cutsShort(r, s):
		m.cutShort(r, s)
	case s.Job != nil && s.Job.Kind == relocate && (r.Verb == cluster.Enable || r.Verb == cluster.Relocate):
		m.replyNow(&r, cluster.Deadlock, 0, "")
	case s.Job != nil && s.Job.Kind == relocate:
		m.replyNow(&r, cluster.TryAgain, 0, "the service is being relocated")
	case s.Job != nil && s.Job.Phase == queued && s.Job.Then == migrating && s.Job.Request == nil:
		// The job is a failback or drain migration that has not begun, so the request may cancel it.
		if r.Verb == cluster.Freeze {
			s.Queue = append(s.Queue, r)
			m.finish(s, cluster.Failure)
		} else if next := m.accept(r, s); next != nil {
			old := s.Job
			m.finish(s, cluster.Failure)
			if d := m.node(old.Drain).Drain; d != nil {
				delete(d.Failed, r.Service) // the outcome of the new job decides the drain's result
			}
			if next.inPlace() { // the service is moved afterwards
				next.Joined = old.Joined.With(old.Target)
			}
			m.begin(s, next)
		}
	case s.Job != nil:
		s.Queue = append(s.Queue, r)
	default:
		if j := m.accept(r, s); j != nil {
			m.begin(s, j)
		}
	}
}

// accept returns the job for a request. If the request needs no job or is refused, accept answers it and
// returns nil.
func (m *Manager) accept(r Request, s *service) *job {
	if exiting := m.exitsBeside(s); len(exiting) > 0 {
		m.replyNow(&r, cluster.TryAgain, s.Owner, reason.New(whyNodeLeaving, m.names(exiting)).String())
		return nil
	}
	j, result := m.plan(r, s)
	if j != nil && m.Locked && j.starts() {
		j, result = nil, cluster.TryAgain // refuse the request before the service is stopped
	}
	if j != nil && (m.storageHangs(s) || m.keepsLocks(s) && (j.starts() || j.Kind == migrate)) {
		m.replyNow(&r, cluster.TryAgain, s.Owner, m.whyHangs(s).String())
		return nil
	}
	if j == nil {
		m.replyNow(&r, result, m.ownerFor(r, s, result), m.objection(r, s, result))
		if r.Verb == cluster.Unfreeze && result == cluster.Success {
			m.resettle(s)
		}
		return nil
	}
	if result, why := m.relocationRefusal(s, j); why != "" {
		m.replyWith(&r, Reply{Result: result, Owner: s.Owner, Problem: why, Declined: m.diskInUse(s, s.Owner) != ""})
		return nil
	}
	if j.Request = &r; s.Busy != "" && m.yieldsToBusy(s, j) {
		m.replyNow(&r, cluster.RunsOnOriginal, s.Owner, reason.New(whyBusy, s.Busy).String())
		return nil
	}
	if j.Kind == disable && s.Emigration != "" {
		m.setEmigration(s, emigrationAccepted)
	}
	return j
}

// ownerFor returns the owner to report in the reply to a request that needed no job.
func (m *Manager) ownerFor(r Request, s *service, result cluster.Result) cluster.NodeID {
	if result == cluster.Success && s.State == cluster.Recovering {
		return r.From
	}
	return s.Owner
}

// plan returns the job for a request, or nil and the result code if there is no job to run.
func (m *Manager) plan(r Request, s *service) (*job, cluster.Result) {
	if m.controls(r, s) {
		return m.planControl(r, s)
	}
	switch r.Verb {
	case cluster.Stop, cluster.Disable:
		return m.planStop(r, s)
	case cluster.Freeze, cluster.Unfreeze:
		return nil, m.freeze(s, r.Verb == cluster.Freeze)
	case cluster.Convalesce:
		return m.planConvalesce(s)
	}
	if blocked := m.blockers(s, 0); len(blocked) > 0 {
		return nil, m.whyBlocked(blocked)
	}
	if len(s.DuplicateOn) > 1 {
		return nil, cluster.Failure
	}
	if m.Locked && r.Verb != cluster.Migrate && !s.Frozen && s.Owner == 0 {
		return nil, cluster.TryAgain
	}
	switch r.Verb {
	case cluster.Enable:
		if r.ByDomain || r.Target == 0 && s.Owner == 0 && m.constrained(s) {
			return m.planByDomain(r, s)
		}
		return m.planEnable(r, s)
	case cluster.Relocate:
		return m.planRelocate(r, s)
	case cluster.Restart:
		return m.planRestart(r, s)
	case cluster.Migrate:
		return m.planMigrate(r, s)
	}
	return nil, cluster.InvalidOperation
}

// lock handles clusvcadm -l and -u, which set and clear the cluster-wide lock against service starts
// (docs/dev/rhcs/clusvcadm.md, "Locking").
func (m *Manager) lock(r Request) {
	if !m.Quorate {
		m.replyNow(&r, cluster.NoQuorum, 0, "")
		return
	}
	if m.conf.Disabled && r.Verb == cluster.Unlock {
		m.replyNow(&r, cluster.Failure, 0, "cluster.conf disables the resource manager; remove disabled from <rm>")
		return
	}
	text := "Unlocked"
	if m.Locked = r.Verb == cluster.Lock; m.Locked {
		text = "Locked"
	}
	m.intentChanged()
	for _, id := range m.nodesWhere((*node).isMember) {
		m.note(id, "notice", "Resource Groups %s", text)
	}
	m.replyNow(&r, cluster.Success, 0, "")
	if !m.Locked {
		for _, s := range m.order {
			m.resettle(s)
		}
	}
}

// resettle resumes the work that a freeze, clusvcadm -l or maintenance mode has held back: the first start in
// this quorum, a start that waits for memory or anti-affinity (see constraints.go), and the moves of a drain.
func (m *Manager) resettle(s *service) {
	if s.Changed == 0 || len(s.AwaitsCapacity) > 0 {
		m.considerLater(s)
	}
	m.retryMove(s)
}

// freeze freezes or unfreezes a service. The manager does not act on a frozen service.
func (m *Manager) freeze(s *service, frozen bool) cluster.Result {
	if !s.State.Freezable() {
		return cluster.TryAgain
	}
	s.Frozen, s.FrozenUntil = frozen, 0
	m.intentChanged()
	return cluster.Success
}

// planEnable plans clusvcadm -e. The service starts on the requested node, or by default on the node that
// made the request. If an exclusive service conflicts with it there, it starts on another node, unless it is
// disabled or uninitialized; the request is then refused.
func (m *Manager) planEnable(r Request, s *service) (*job, cluster.Result) {
	origin := r.From
	if r.Target != 0 && r.Target != r.From {
		switch {
		case s.Owner == r.Target:
			return nil, cluster.AlreadyRunning
		case s.Owner != 0 || !m.eligible().Has(r.Target):
			return nil, cluster.TryAgain
		}
		origin = r.Target
	}
	// Without an explicit target, use another node if the requesting one is drained or unhealthy.
	elsewhere := r.Target == 0 && (m.node(origin).drained() || m.passedOver(s, origin))
	v := m.fit(s, origin, m.eligible())
	conflict := elsewhere || v.Rival != ""
	switch {
	case !s.Frozen && m.eligible().Has(origin) && found(s, origin):
		return nil, cluster.Success
	case !elsewhere && v.Score == placement.Illegal:
		return nil, cluster.Failure
	case conflict && !elsewhere && (s.State == cluster.Disabled || s.State == cluster.Uninitialized):
		return nil, cluster.InvalidOperation
	case !m.dependencyMet(s):
		return nil, cluster.DependencyRule
	case s.Frozen:
		return nil, cluster.FrozenService
	}
	switch s.State {
	case cluster.Stopped, cluster.Recoverable, cluster.Disabled, cluster.Uninitialized:
		return &job{Kind: enable, Origin: origin, TryOtherNodes: conflict}, 0
	case cluster.Recovering:
		return nil, cluster.Success
	case cluster.Failed:
		return nil, cluster.Aborted
	}
	if found(s, origin) {
		return nil, cluster.Success
	}
	return nil, cluster.AlreadyRunning
}

// found reports whether s is a VM that is already started on a node other than `by`, the node that would
// enable the VM. RHCS checked this case first, regardless of the failover domain.
func found(s *service, by cluster.NodeID) bool {
	return s.conf.VM != nil && s.State == cluster.Started && s.Owner != by
}

// planByDomain plans clusvcadm -e -F, where the failover domain determines the node.
func (m *Manager) planByDomain(r Request, s *service) (*job, cluster.Result) {
	switch {
	case s.Frozen:
		return nil, cluster.FrozenService
	case found(s, r.From):
		return nil, cluster.Success
	case s.Owner != 0:
		return nil, cluster.AlreadyRunning
	case s.State == cluster.Failed:
		return nil, cluster.Failure
	}
	return &job{Kind: enableByDomain}, 0
}

// planRelocate plans clusvcadm -r. The service is stopped, and then started on the requested node or on any
// other node.
func (m *Manager) planRelocate(r Request, s *service) (*job, cluster.Result) {
	target := r.Target
	if !m.eligible().Has(target) {
		target = 0
	}
	switch {
	case s.State == cluster.Disabled || s.State == cluster.Uninitialized:
		return nil, cluster.InvalidOperation
	case s.Frozen:
		return nil, cluster.FrozenService
	case s.State == cluster.Failed || s.State == cluster.Recoverable:
		m.transition(s, cluster.Failed)
		return nil, cluster.Aborted
	case target != 0 && target != s.Owner && m.fit(s, target, m.eligible()).Rival != "":
		return nil, cluster.DependencyRule
	case target != 0 && (m.lacksCapacity(s, target) != "" || m.fitness(s, target) == placement.Hanging), target == 0 && !m.stuck(s).IsZero():
		return nil, cluster.DependencyRule
	case m.outlivesDependency(s):
		return nil, cluster.DependencyRule
	}
	return &job{Kind: relocate, Origin: cmp.Or(s.Owner, r.From), Target: target}, 0
}

// planRestart plans clusvcadm -R. The service is stopped and started on the same node.
func (m *Manager) planRestart(r Request, s *service) (*job, cluster.Result) {
	switch {
	case s.Frozen:
		return nil, cluster.FrozenService
	case s.State == cluster.Disabled || s.State == cluster.Uninitialized:
		return nil, cluster.InvalidOperation
	case s.State == cluster.Failed || s.State == cluster.Recoverable:
		return nil, cluster.Failure
	case m.outlivesDependency(s):
		return nil, cluster.DependencyRule
	}
	return &job{Kind: restart, Origin: cmp.Or(s.Owner, r.From)}, 0
}

// planMigrate plans clusvcadm -M, which moves a running VM. It returns no job if the target may not run the
// VM.
func (m *Manager) planMigrate(r Request, s *service) (*job, cluster.Result) {
	online := m.eligible()
	chooses := r.Target == 0
	if chooses {
		r.Target = m.migrationTarget(s)
	}
	switch {
	case chooses && r.Target == 0 && s.migratory():
		return nil, cluster.Failure
	case !s.migratory() || m.conf.NodeByID(r.Target) == nil:
		return nil, cluster.InvalidOperation
	case !online.Has(r.Target):
		return nil, cluster.TargetDead
	case !m.fit(s, r.Target, online).Allowed():
		return nil, cluster.DependencyRule
	case s.Owner == r.Target && s.State == cluster.Started:
		return nil, cluster.Success
	case s.State != cluster.Started:
		// As in RHCS, which forwarded a request for a service without an owner to the target. The target did
		// not own the service either, so it could not migrate it.
		return nil, cluster.TryAgain
	case s.Frozen:
		return nil, cluster.FrozenService
	}
	return &job{Kind: migrate, Origin: s.Owner, Target: r.Target}, 0
}

// migrationTarget returns the node to which a drain would migrate a VM, or 0.
func (m *Manager) migrationTarget(s *service) cluster.NodeID {
	online := m.eligible()
	target, _ := m.bestTarget(s, online.Without(s.Owner), online)
	return target
}

// planStop plans clusvcadm -s and -d. The service is stopped wherever it may be running. After a failed
// stop, it is stopped again on the same node.
func (m *Manager) planStop(r Request, s *service) (*job, cluster.Result) {
	k := stop
	if r.Verb == cluster.Disable {
		k = disable
	}
	on := s.Owner
	unreachable := filter(s.MayRun, func(id cluster.NodeID) bool { return !m.hasReportedService(s, id) })
	inactive := s.State == cluster.Stopped || s.State == cluster.Disabled || s.State == cluster.Uninitialized
	unlocated := s.State == cluster.Stopped && len(s.MayRun) > 0
	switch {
	case s.Frozen:
		return nil, cluster.FrozenService
	case k == stop && inactive && len(unreachable) > 0:
		return nil, m.whyBlocked(unreachable)
	case k == stop && s.State == cluster.Disabled && len(s.MayRun) > 0: // its stop failed, or it was started manually
		return nil, cluster.Failure
	case k == stop && inactive && !unlocated:
		if len(s.AwaitsCapacity) > 0 || s.State == cluster.Stopped {
			s.AwaitsCapacity, s.StoppedBy = nil, stop
			s.Backoff.reset()
		}
		return nil, cluster.Success
	case k == stop && (s.State == cluster.Failed || s.State == cluster.Recoverable):
		return nil, cluster.Failure
	case on == 0 && s.LastOwner != 0 && s.MayRun.Has(s.LastOwner):
		on = s.LastOwner // a failed service is stopped on its last owner
	case on == 0 && len(s.MayRun) > 0 && s.State != cluster.Disabled: // the nodes in MayRun have not reported its status yet
		if blocked := m.blockers(s, 0); len(blocked) > 0 && s.State != cluster.Failed {
			return nil, m.whyBlocked(blocked)
		}
		on = s.MayRun[0]
	case on == 0:
		on = r.From
	}
	if !m.hasReportedService(s, on) {
		if s.State == cluster.Failed && k == disable {
			m.transition(s, cluster.Disabled) // the node is or will be fenced, and stays in MayRun until then
			return nil, cluster.Warning
		}
		return nil, m.whyBlocked(cluster.NodeIDs{on})
	}
	return &job{Kind: k, Origin: on, TryOtherNodes: s.State == cluster.Failed}, 0
}

// whyBlocked returns the result code for a request that these nodes block.
func (m *Manager) whyBlocked(ids cluster.NodeIDs) cluster.Result {
	if slices.ContainsFunc(ids, m.MustBeFenced) {
		return cluster.FencePending
	}
	return cluster.TryAgain
}
