package rgmanager

import (
	"slices"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// migrateOn migrates a running VM to the target of its job, as soon as the source and the target both have a
// free slot, that is, are below their limit of concurrent migrations.
func (m *Manager) migrateOn(s *service) {
	j := s.Job
	j.Node = s.Owner
	m.book(s)
	if others := s.MayRun.Without(s.Owner); len(others) > 0 {
		// The VM was seen on another node, and the owner could not determine whether it runs the VM.
		j.addReason(reason.New(whyMayAlsoRun, m.names(others)))
		m.laterFor(s, func(s *service) { m.finish(s, cluster.Failure) })
		return
	}
	if why := m.cpuRefusal(s, j.Target); !why.IsZero() {
		j.Fault, j.declined = why, true
		j.addReason(why)
		m.laterFor(s, func(s *service) { m.finish(s, cluster.RunsOnOriginal) })
		return
	}
	if !m.hasSlot(moveSlot, j.Node) || !m.hasSlot(moveSlot, j.Target) {
		j.Phase, j.Then = queued, migrating
		m.awaitSlot(s, moveSlot, j.Node, j.Target)
		return
	}
	j.Phase = migrating
	m.acquire(s)
	s.suspect(j.Target)
	m.note(s.Owner, "notice", "Migrating %s to %s", s.name, m.nodeName(j.Target))
	s.PendingMigration = &pendingMigration{Op: m.opOf(s), From: j.Node, To: j.Target}
	m.do(Migrate{Op: j.Op, On: j.Node, Service: s.name, To: j.Target, Within: m.evacuationLimit(m.node(j.Node)),
		Force: !m.yieldsToBusy(s, j), Unthrottled: j.balances(), WithoutUplink: m.restartsWithoutUplink(s)})
}

// pendingMigration is a migration whose result the source has not reported. Until the source reports or is
// known to be down, the VM may arrive at the target at any time, regardless of what the target reported
// earlier.
type pendingMigration struct {
	Op       Op
	From, To cluster.NodeID
}

// migrationResolved clears the pending migration of a service if `from` is its source. Call it when that node
// is down or has no migration in progress. The VM may have arrived since the target was last probed, so the
// target must be probed again.
func (m *Manager) migrationResolved(s *service, from cluster.NodeID) {
	if s.PendingMigration == nil || s.PendingMigration.From != from {
		return
	}
	to := s.PendingMigration.To
	s.PendingMigration = nil
	switch n := m.node(to); {
	case n.down():
		m.clearOwner(s, to, knownDown)
	case n.hasReported() && s.Job == nil && s.State == cluster.Disabled && !s.Frozen:
		m.begin(s, &job{Kind: disable, Origin: to, Why: reason.New(whyDisabledInMigration, m.nodeName(to))})
	case n.hasReported() && s.Job != nil && s.Job.Phase == finding:
		m.locate(s, finding, m.answering())
	}
}

// MigrationTarget returns the node to which `from` is migrating a VM, or 0.
func (m *Manager) MigrationTarget(name string, from cluster.NodeID) cluster.NodeID {
	if s := m.Services[name]; s != nil && s.PendingMigration != nil && s.PendingMigration.From == from {
		return s.PendingMigration.To
	}
	return 0
}

// Fate is what the cluster knows about a guest whose migration has begun.
type Fate int

const (
	FateOpen     Fate = iota // the cluster is migrating it or searching for it
	FateStarting             // the cluster has not found it; the start still fails if the target receives it late
	FateLost                 // it runs nowhere, although nothing has stopped it
	FateKnown                // it is started, or an administrator has stopped it
)

// FateAfterMigration returns the fate of a VM that `from` has begun to migrate.
func (m *Manager) FateAfterMigration(name string, from cluster.NodeID) Fate {
	switch s := m.Services[name]; {
	case s == nil:
	case s.State == cluster.Starting:
		return FateStarting
	case s.State == cluster.Stopped && len(s.MayRun) == 0:
		return FateLost
	case s.State == cluster.Started && s.Owner == from && s.Job != nil,
		slices.Contains([]cluster.State{cluster.Stopped, cluster.Recoverable, cluster.Recovering, cluster.Uninitialized}, s.State):
		return FateOpen
	}
	return FateKnown
}

// migrateNow starts a migration that was waiting for a slot, if its target is still eligible.
func (m *Manager) migrateNow(s *service) {
	j := s.Job
	online := m.eligible()
	if j.Drain != 0 && j.Drain == s.Owner && !m.fit(s, j.Target, online).Allowed() {
		// A drain accepts any other node as the target.
		j.Target, _ = m.bestTarget(s, j.untried(online.Without(s.Owner)), online)
	}
	switch {
	case s.removed:
		m.finish(s, cluster.NoService)
	case !online.Has(j.Target):
		m.finish(s, cluster.TargetDead)
	case !m.fit(s, j.Target, online).Allowed():
		m.finish(s, cluster.DependencyRule)
	default:
		m.migrateOn(s)
	}
}

var whyDetour = reason.Define("detour", "over the other network, through SSH to {0}")

// migrated handles the result of a Migrate. If the location of the VM is uncertain, it queries the source
// and the target.
func (m *Manager) migrated(s *service, ev Done) {
	j := s.Job
	s.PendingMigration = nil
	if ev.Detour != "" {
		j.addReason(reason.New(whyDetour, ev.Detour))
	}
	if m.node(j.Target).down() { // the target was fenced while the VM may have been arriving there
		m.ruleOut(s, j.Target, knownDown)
	}
	if ev.Error == "" {
		m.arrived(s)
		return
	}
	m.note(j.Node, "err", "Migration of %s to %s failed: %s", s.name, m.nodeName(j.Target), ev.Error)
	if ev.Running && m.node(j.Target).hasReported() {
		m.ruleOut(s, j.Target, migrationEnd)
		if ev.NoConnection {
			m.noteRefusedLogin(s)
		}
		if !ev.Unstarted || !m.tryNextTarget(s) {
			m.finish(s, cluster.RunsOnOriginal)
		}
		return
	}
	m.locate(s, settling, m.ends(j))
}

// tryNextTarget retries a refused migration with another target, and reports whether it found one. It does so
// only for jobs that accept any target: those that move the VM off its owner because of a drain, a shutdown
// or fault_timeout. A migration that has transferred memory is not retried, because the guest is then the
// likely cause of the failure.
func (m *Manager) tryNextTarget(s *service) bool {
	j, owner := s.Job, m.node(s.Owner)
	if j.rebalances() && m.Rebalance != nil {
		m.Rebalance.refused(s.name, j.Target)
	}
	outOfTime := owner.leaves() && owner.Policy != conf.ShutdownMigrate
	if anyNode := j.Drain == s.Owner || j.Remedy; !anyNode || outOfTime || s.removed || m.storageHangs(s) {
		return false
	}
	j.Tried = j.Tried.With(j.Target)
	left := filter(j.untried(m.eligible().Without(s.Owner)), func(id cluster.NodeID) bool { return !j.Remedy || m.mayTry(s, id) })
	target, ok := m.bestTarget(s, left, left)
	if ok {
		j.Target, j.Phase = target, ""
		m.freeSlot()
		m.migrateOn(s)
	}
	return ok
}

func (j *job) untried(ids cluster.NodeIDs) cluster.NodeIDs {
	return filter(ids, func(id cluster.NodeID) bool { return !j.Tried.Has(id) })
}

// arrived completes a migration that succeeded. The target may have gone down since, taking the VM with it.
func (m *Manager) arrived(s *service) {
	copies := m.besideMigration(s)
	j := s.Job
	if n := m.node(j.Target); n.down() || n.victim() {
		m.disown(s, j.Target, cluster.Recoverable)
		s.Changed = m.Now
		s.runsOnlyOn(j.Target)
		if n.down() {
			m.transition(s, cluster.Stopped)
			m.lostWithTarget(s, j.Target)
		}
		s.suspect(copies...)
		j.addReason(reason.New(whyNodeDown, m.nodeName(j.Target)))
		m.finish(s, cluster.TargetDead)
		m.considerLater(s)
		return
	}
	m.note(j.Node, "notice", "Migration of %s to %s completed", s.name, m.nodeName(j.Target))
	if source := m.node(j.Node); source.leaves() {
		source.Logins.Repeated = false
	}
	if had := m.guestFeatures(s); m.seesHostCPU(s) && len(had) > 0 {
		s.SpareFeatures = missingFrom(had, m.Health(j.Target).Features)
	}
	m.adopt(s, j.Target)
	s.suspect(copies...)
	m.finish(s, cluster.Success)
}

// settleRounds is the maximum number of times that the source and target of a failed migration are queried.
// The queries are three seconds apart, because libvirt may still be cleaning up.
const settleRounds = 10

// resolveMigration decides where the VM runs after a failed migration, based on the answers of the source
// and the target.
func (m *Manager) resolveMigration(s *service) {
	j := s.Job
	m.freeSlot()
	source := j.Node
	sure := len(j.Unknown) == 0 || len(j.RunningOn) == 1 && j.RunningOn.Has(source)
	if j.Rounds++; (!sure || len(j.RunningOn) > 1) && j.Rounds < settleRounds {
		j.Op = m.startTimer(3*time.Second, settleTimer, source)
		return
	}
	switch {
	case len(j.RunningOn) > 1:
		m.duplicateFound(s)
	case !sure:
		// The nodes that did not answer will either report later or be fenced. The search of each start asks them again.
		m.disown(s, source, cluster.Recoverable)
		s.Changed = m.Now
		j.addReason(reason.New(whyNotYetKnownOn, m.names(j.Unknown)))
		m.finish(s, cluster.Failure)
		m.considerLater(s)
	case j.RunningOn.Has(j.Target):
		j.addReason(reason.New(whyFoundOnTarget))
		m.arrived(s)
	case j.RunningOn.Has(source):
		m.finish(s, cluster.RunsOnOriginal)
	default: // the VM runs on neither node, so recover it like any failed service
		m.answer(s, cluster.Failure, 0)
		m.addJobHistory(s, j, cluster.Failure, 0)
		m.begin(s, &job{Kind: recovery, Origin: source, Drain: j.Drain, Why: reason.New(whyLostInMigration)})
	}
}

// askEndsAgain queries the source and target of a failed migration again. op identifies the expired timer,
// which resolveMigration started.
func (m *Manager) askEndsAgain(op Op) {
	for _, s := range m.order {
		if s.Job != nil && s.Job.Phase == settling && s.Job.Op == op {
			m.locate(s, settling, m.ends(s.Job))
		}
	}
}

// ends returns the source and target of a migration, omitting a node that cannot be queried.
func (m *Manager) ends(j *job) cluster.NodeIDs {
	return m.nodesAmong(cluster.NodeIDs{j.Node}.With(j.Target), (*node).hasReported)
}
