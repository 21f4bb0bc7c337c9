package rgmanager

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// The central safety rule: a service starts on a node only when no other node is in MayRun, the set of
// nodes that may be running it. Only this file assigns that set, and a test enforces this. Adding a node is
// always safe. Removing one requires evidence.

// evidence is the reason why a node is known not to run a service.
type evidence string

const (
	stoppedThere evidence = "stopped"  // the node has stopped the service, or never began to start it
	probedThere  evidence = "probed"   // the node has reported that it does not run the service
	migrationEnd evidence = "migrated" // the source of a migration has reported that the VM did not move
	knownDown    evidence = "down"     // the node was fenced, or has left cleanly
)

// suspect records that the given nodes may be running the service.
func (s *service) suspect(ids ...cluster.NodeID) { s.MayRun = union(s.MayRun, ids) }

// suspectAtFormation is called when a quorum forms. It adds to MayRun every node that is not known to be
// down. MayRun is empty rather than nil afterwards, because replicas compare its encoding.
func (s *service) suspectAtFormation(notDown cluster.NodeIDs) {
	s.MayRun = union(append(cluster.NodeIDs{}, notDown...), s.MayRun)
}

// ruleOut records that a node does not run a service. The target of a pending migration stays in MayRun,
// because the VM can still arrive there.
func (m *Manager) ruleOut(s *service, id cluster.NodeID, why evidence) {
	// Manager.stopNow skips the stop on a lost node that an earlier answer has ruled out.
	if skipped := why == stoppedThere && !s.MayRun.Has(id); !skipped {
		m.checkEvidence(s.name, id, why)
	}
	if s.PendingMigration == nil || s.PendingMigration.To != id {
		s.MayRun = s.MayRun.Without(id)
		m.abandonDiskMove(s, id)
	}
	if why == probedThere {
		m.markAsked(s, id)
	}
	if s.Want == wantStopped && len(s.MayRun) == 0 {
		m.setWant(s, wantDisabled)
	}
}

// checkEvidence records an invariant violation if a node is ruled out without valid evidence. The node must
// be down, or be a member that has reported; nothing can be known about any other node. Manager.CheckInvariants
// reports the violation to the tests.
func (m *Manager) checkEvidence(name string, id cluster.NodeID, why evidence) {
	n := m.node(id)
	canReport := why != knownDown && n.isMember()
	if !n.down() && !canReport && m.violation == nil {
		m.violation = fmt.Errorf("%s: node %d is ruled out as %s, but it is %s", name, id, why, n.State)
	}
}

// runsOnlyOn records that a service runs on one node. Call it only after the other nodes have reported that
// they do not run the service, or after a migration has completed.
func (s *service) runsOnlyOn(id cluster.NodeID) { s.MayRun = cluster.NodeIDs{id} }

// lostWithTarget records that a VM runs nowhere, because it has migrated to a node that has since gone down.
func (m *Manager) lostWithTarget(s *service, target cluster.NodeID) {
	m.checkEvidence(s.name, target, knownDown)
	s.MayRun = nil
}

// forgetExceptLocation resets what operations and probes have established about the service, except its
// state, MayRun and a pending migration.
func (s *service) forgetExceptLocation() {
	s.observed = observed{State: s.State, MayRun: s.MayRun, PendingMigration: s.PendingMigration}
}

// makeOrphan stores o as an orphan: a service that the cluster no longer manages but that may still be
// running. The orphan inherits the service's MayRun set.
func (m *Manager) makeOrphan(s *service, o orphan) {
	o.MayRun = s.MayRun
	m.setOrphan(s.name, o)
}

// suspectOrphan records that a node runs a service that cluster.conf does not list.
func (m *Manager) suspectOrphan(name string, id cluster.NodeID) {
	o := m.Orphans[name]
	o.MayRun = o.MayRun.With(id)
	m.setOrphan(name, o)
}

// ruleOutOrphan records that a node does not run an orphan.
func (m *Manager) ruleOutOrphan(name string, id cluster.NodeID, why evidence) {
	m.checkEvidence(name, id, why)
	o := m.Orphans[name]
	o.MayRun = o.MayRun.Without(id)
	m.setOrphan(name, o)
}
