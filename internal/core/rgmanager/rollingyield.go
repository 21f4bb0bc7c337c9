package rgmanager

import (
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A drain by a rolling reboot never keeps a service down (I22). When a service needs the drained node, the plan stops
// and gives the node back. The services that run elsewhere stay there until an administrator continues or cancels the
// plan, because the node's upgrade may be incomplete.

var (
	whyNeedsNode        = reason.Define("reboot-node-needed", "no other node can run {0}")
	whyAwaitsHooks      = reason.Define("awaits-hooks", "it starts on {0} when the upgrade hooks there have ended, or after clusvcadm --undrain {0}")
	whyReturnsAfterPlan = reason.Define("returns-after-plan", "will move back when the rolling reboot has finished with {0}, or is cancelled")
)

// reservedTurn returns the turn whose node would accept services if the plan had not drained it, or nil.
func (m *Manager) reservedTurn() *turn {
	t := m.Rolling.current()
	if t == nil || !t.Undrain || !m.Quorate {
		return nil
	}
	if m.unavailable(t.Node) != whyDrained || m.unprepared(t.Node) != "" {
		return nil
	}
	return t
}

// occupied reports whether the node of a turn runs its hooks, or has been told to reboot. Neither is interrupted.
func (m *Manager) occupied(t *turn) bool {
	n := m.node(t.Node)
	runsHooks := t.Step == cluster.RebootUpgrading && !m.RollingStep.Done
	goesDown := t.Step == cluster.RebootRebooting && m.RollingStep.Incarnation == n.Incarnation
	return !m.Rolling.stopped() && (runsHooks || goesDown)
}

// withReserve adds the node that a rolling reboot would give back at once to the eligible nodes.
func (m *Manager) withReserve(online cluster.NodeIDs) cluster.NodeIDs {
	if t := m.reservedTurn(); t != nil && !m.occupied(t) {
		return online.With(t.Node)
	}
	return online
}

// yieldNode stops the plan and ends its drain if a service needs the node. It reports whether it has done so.
func (m *Manager) yieldNode() bool {
	m.forgetRecovered()
	t := m.reservedTurn()
	if t == nil || m.forecasting || m.occupied(t) {
		return false
	}
	undrainsAnyway := t.Abandoned || t.Step == cluster.RebootReturning
	if undrainsAnyway && !m.Rolling.stopped() && !m.planHeld {
		return false
	}
	i := slices.IndexFunc(m.ranked, func(s *service) bool { return m.needsReserve(s, t) })
	if i < 0 {
		return false
	}
	n, why := m.node(t.Node), reason.New(whyNeedsNode, m.ranked[i].name)
	if n.Drain != nil {
		m.reverse(Request{By: t.By, Verb: cluster.Undrain, Target: t.Node})
	}
	n.Drained = false
	m.intentChanged()
	m.note(0, "warning", "rolling reboot: %s is no longer drained, because %s", m.nodeName(t.Node), why)
	m.addHistory(cluster.Entry{What: cluster.Undrain.Entry(), To: t.Node}, why)
	if !m.Rolling.stopped() {
		m.failTurn(t, why)
	}
	m.considerThose(m.shouldRun)
	return true
}

// needsReserve reports whether a service does not work, and only the drained node of a turn could change that.
func (m *Manager) needsReserve(s *service, t *turn) bool {
	if !m.ailing(s) || !m.unattended(s) || m.Locked || m.accepted(s, t) {
		return false
	}
	online := m.eligible()
	all := online.With(t.Node)
	if s.State == cluster.Started {
		_, elsewhere := m.alternative(s, s.Owner, placement.Healthy)
		fits := m.fitness(s, t.Node) == placement.Healthy && m.fit(s, t.Node, all).Allowed()
		return !elsewhere && fits && !m.hasProblem(s, s.Owner, isUnshared)
	}
	if s.State != cluster.Stopped || !m.startable(s) || len(m.blockers(s, 0)) > 0 {
		return false
	}
	suits := func(id cluster.NodeID) bool { return m.fit(s, id, all).Allowed() && m.startObstacle(s, id) == "" }
	failedElsewhere := s.Backoff.Reported && !slices.Contains(t.Ailing, s.name)
	return suits(t.Node) && (failedElsewhere || !slices.ContainsFunc(online, suits))
}

// ailing reports whether a service should run but is down, or is a VM that fault_timeout would move off its owner.
func (m *Manager) ailing(s *service) bool {
	if s.State == cluster.Started {
		return s.conf.VM != nil && s.conf.VM.FaultTimeout > 0 && m.ownerFault(s)
	}
	return m.shouldRun(s) && (s.Job == nil || s.Backoff.Reported)
}

// accepted reports whether a running plan goes on although a service does not work: the service was already in that
// state, or the reboot has to stop it.
func (m *Manager) accepted(s *service, t *turn) bool {
	if m.Rolling.stopped() {
		return false
	}
	mayStop := t.Options.StopVMs || !s.hasGuest()
	return slices.Contains(t.Ailing, s.name) || slices.Contains(t.Stopped, s.name) || mayStop && m.confinedTo(s, t.Node)
}

// noteAiling records the services that do not work before a turn drains its node.
func (m *Manager) noteAiling(t *turn) {
	t.Ailing = nil
	for _, s := range filter(m.order, m.ailing) {
		t.Ailing = append(t.Ailing, s.name)
	}
}

// forgetRecovered removes the services that work again from turn.Ailing.
func (m *Manager) forgetRecovered() {
	t := m.Rolling.current()
	recovered := func(name string) bool {
		s := m.Services[name]
		return s == nil || s.State == cluster.Started && !m.ailing(s)
	}
	if t != nil && m.Quorate && slices.ContainsFunc(t.Ailing, recovered) {
		t.Ailing = slices.DeleteFunc(slices.Clone(t.Ailing), recovered)
		m.intentChanged()
	}
}

// hooksDelay returns that a stopped service waits for the hooks on a drained node, or the zero Reason.
func (m *Manager) hooksDelay(s *service) reason.Reason {
	if t := m.reservedTurn(); t != nil && t.Step == cluster.RebootUpgrading && m.occupied(t) && m.needsReserve(s, t) {
		return reason.New(whyAwaitsHooks, m.nodeName(t.Node))
	}
	return reason.Reason{}
}

// yielded reports whether a rolling reboot has given a node back, and has not finished with it.
func (m *Manager) yielded(id cluster.NodeID) bool {
	t := m.Rolling.current()
	if t == nil || t.Node != id {
		return false
	}
	return t.Undrain && t.Step != cluster.RebootReturning && !m.node(id).Drained
}
