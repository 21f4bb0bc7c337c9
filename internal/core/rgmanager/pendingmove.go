package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

var (
	whyAwaitsSlot          = reason.Define("awaits-slot", "other operations on its source or target must finish first")
	whyLastAttemptFailed   = reason.Define("last-attempt-failed", "the last attempt has failed; fix the cause, then repeat the request")
	whyReturnsAfterUndrain = reason.Define("returns-after-undrain", "will move back when {0} is undrained")
)

// pendingMove describes the move that a started service waits for, or returns nil. It is for display,
// and asks the same functions as the decision.
func (m *Manager) pendingMove(s *service, online cluster.NodeIDs) *cluster.PendingMove {
	if !m.Quorate || s.State != cluster.Started {
		return nil
	}
	switch j := s.Job; {
	case j != nil && j.Phase == queued && j.Drain != 0:
		return &cluster.PendingMove{Cause: m.moveCause(j), Target: j.Target, WaitsFor: reason.New(whyAwaitsSlot).String()}
	case j != nil:
	case m.delaysShutdown(s):
		return &cluster.PendingMove{Cause: cluster.MoveForShutdown, WaitsFor: reason.New(whyBusy, s.Busy).String()}
	case m.awaitsLogin(s):
		return &cluster.PendingMove{Cause: cluster.MoveForShutdown, WaitsFor: reason.New(whyAwaitsLogin).String()}
	case m.awaitsResync(s):
		return &cluster.PendingMove{Cause: cluster.MoveForShutdown, WaitsFor: m.resyncWait(s).String()}
	case m.node(s.Owner).drained():
		return &cluster.PendingMove{Cause: cluster.MoveForDrain, WaitsFor: m.drainDelay(s, online).String()}
	case s.Home != 0 && s.Home != s.Owner && m.lists(s.Home):
		return &cluster.PendingMove{Cause: cluster.MoveForReturn, Target: s.Home, WaitsFor: m.returnDelay(s, online).String()}
	case len(s.Offers) > 0:
		return &cluster.PendingMove{Cause: cluster.MoveForFailback, Target: m.bestOffer(s, s.Offers), WaitsFor: reason.New(whyBusy, s.Busy).String()}
	}
	return nil
}

// moveCause classifies a job whose field Drain is set.
func (m *Manager) moveCause(j *job) cluster.MoveCause {
	switch {
	case j.Drain == j.Target:
		return cluster.MoveForReturn
	case m.node(j.Drain).drained():
		return cluster.MoveForDrain
	}
	return cluster.MoveForShutdown
}

// drainDelay returns why an idle service is still on its drained owner.
func (m *Manager) drainDelay(s *service, online cluster.NodeIDs) reason.Reason {
	if _, why := m.drainTarget(s, m.pinned(s, forDrain), online); !why.IsZero() {
		return why
	}
	return m.attemptObstacle(s)
}

// returnDelay returns why an idle service has not returned to its home node.
func (m *Manager) returnDelay(s *service, online cluster.NodeIDs) reason.Reason {
	if m.node(s.Home).ManagerStopped {
		return reason.New(whyManagerStoppedOn, m.nodeName(s.Home))
	}
	if m.node(s.Home).Drained {
		return reason.New(whyReturnsAfterUndrain, m.nodeName(s.Home))
	}
	if why := m.returnObstacle(s, online); !why.IsZero() {
		return why
	}
	if m.libvirtJudges(s, s.Home) { // see Manager.refusedAtHome
		return reason.New(whyReturnsWhenFit, m.problems(s, s.Home, anyProblem))
	}
	return m.attemptObstacle(s)
}
