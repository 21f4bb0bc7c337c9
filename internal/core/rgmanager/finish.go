package rgmanager

import (
	"cmp"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// finish ends a service's job and answers its request. Follow-up work runs later in the same Manager.Step
// (see Manager.finished).
func (m *Manager) finish(s *service, r cluster.Result) {
	j := s.Job
	if j.LastResort && r == cluster.Success {
		r = cluster.RunsOnOriginal
	}
	m.closeJob(s, r, s.Owner)
	m.updateHome(s, j)
	m.noteStopper(s, j)
	m.countResult(s, j)
	m.laterWith(s, func() { m.finished(s, j) })
}

// closeJob reports the result of a job to the requester, to the history and to the drain that caused the job,
// if any. It also frees the job's slot.
func (m *Manager) closeJob(s *service, r cluster.Result, owner cluster.NodeID) {
	j := s.Job
	m.answer(s, r, owner)
	m.addJobHistory(s, j, r, owner)
	m.markActive(s)
	s.Job = nil
	m.freeSlot()
	m.noteMove(s, j, owner)
	awaitedBy := j.Drain
	if failsBack := j.Drain == 0 && j.serves(j.Target); failsBack && !m.node(j.Target).drained() {
		awaitedBy = j.Target
	}
	if r != cluster.Success && !j.postponed {
		m.noteUnmoved(awaitedBy, s.name, reason.Combine(whyDetail, reason.Literal(r.String()), j.Fault))
	}
}

// finished does the follow-up work of a job that has ended: queued requests, postponed moves, starts of
// dependent services, and a start on another node.
func (m *Manager) finished(s *service, j *job) {
	// The requests of an undrain have waited for this job, so it is no reason for their result.
	for _, n := range m.Nodes {
		if n.Drain != nil && n.Drain.Failed[s.name].Code == whyReturnsAfterJob {
			delete(n.Drain.Failed, s.name)
		}
	}
	// Queued requests take precedence over automatic operations.
	unwanted := m.nextRequests(s)
	if s.Job != nil && s.Job != j {
		s.Job.Joined = union(s.Job.Joined, j.Joined)
	}
	fresh := slices.DeleteFunc(slices.Clone(j.Joined), j.Tried.Has)
	m.afterJob(s, j, fresh)
	if j.repeatsStop() {
		m.repeatedStopEnded(s)
	}
	m.dependants(s.name)
	// Consider a start in four cases: the service was stopped because its node is leaving, its dependency
	// may be back, it was added to cluster.conf again, or a node that was not tried has joined.
	again := j.Kind == remove || len(fresh) > 0 && (j.starts() || j.Kind == recovery)
	if !unwanted && (j.Kind == leave || j.Kind == stop && j.Request == nil || again) {
		m.consider(s, m.eligible())
	}
	m.startRivals(s)
}

// stays reports whether a service stays on a drained node after a job, because a move has failed and
// another attempt would fail too. If the move failed because its target was lost, another target may work, so
// stays clears s.Vacated to allow a new migration. A service that cannot migrate also stays if it has
// restarted on its original node as a last resort.
func (m *Manager) stays(s *service, j *job) bool {
	failed := j.Drain == s.Owner
	lost := j.Target != 0 && j.Target != s.Owner && !m.eligible().Has(j.Target)
	if failed && lost {
		s.Vacated = 0
	}
	wouldFail := failed && j.Target != s.Owner && !lost || j.LastResort && s.moveKind() == relocate
	return wouldFail && !j.Interrupted
}

// nextRequests processes a service's queued requests until one of them begins a job. It reports whether
// any processed request was a stop or a disable.
func (m *Manager) nextRequests(s *service) (unwanted bool) {
	for s.Job == nil && len(s.Queue) > 0 {
		next := s.Queue[0]
		s.Queue = s.Queue[1:]
		unwanted = unwanted || next.turnsOff()
		m.request(next)
	}
	return unwanted
}

// abandon aborts a service's job, whose outcome is unknown, and answers the job's request and all queued
// requests with r.
func (m *Manager) abandon(s *service, r cluster.Result) {
	queue := s.Queue
	s.Queue = nil
	m.markActive(s)
	s.SlotWait = nil
	why := ""
	if s.Job != nil {
		why = s.Job.Why.Summary()
		m.closeJob(s, r, 0)
	}
	for i := range queue {
		m.replyNow(&queue[i], r, 0, why)
	}
}

// replyNow answers a request that needs no job, and records it in the history. Despite the name, the result
// may be a success. `why` optionally explains the result.
func (m *Manager) replyNow(r *Request, result cluster.Result, owner cluster.NodeID, why string) {
	m.replyWith(r, Reply{Result: result, Owner: owner, Problem: why})
}

func (m *Manager) replyWith(r *Request, reply Reply) {
	reply.On, reply.ID = r.From, r.ID
	m.do(reply)
	m.addHistory(cluster.Entry{Service: r.Service, What: r.Verb.Entry(), By: r.By, From: reply.Owner, To: r.Target, Result: reply.Result}, reason.Literal(reply.Problem))
}

// answer replies to the request of a service's job. It does nothing for an automatic job. The reply to a request
// that has failed names the cause.
func (m *Manager) answer(s *service, result cluster.Result, owner cluster.NodeID) {
	r := s.Job.Request
	if r == nil {
		return
	}
	reply := Reply{On: r.From, ID: r.ID, Result: result, Owner: owner, Declined: s.Job.declined}
	if result != cluster.Success {
		reply.Problem = cmp.Or(s.Job.Why.Summary(), m.objection(*r, s, result)) + m.retryNotice(s)
	}
	m.do(reply)
}
