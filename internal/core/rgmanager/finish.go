package rgmanager

import (
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// finish ends a service's job and answers its request. What follows from that is
// done later in the step.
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

// closeJob reports the result of a job to its requester, the history and its drain, and frees its slot.
func (m *Manager) closeJob(s *service, r cluster.Result, owner cluster.NodeID) {
	j := s.Job
	q := j.Request
	if enableFailed := q != nil && q.Verb == cluster.Enable && r == cluster.Failure; enableFailed {
		m.do(Reply{On: q.From, ID: q.ID, Result: r, Owner: owner, Problem: j.Why.Summary()})
	} else if notMoved := q != nil && r != cluster.Success && (q.Verb == cluster.Migrate || m.storageHangs(s)); notMoved {
		m.do(Reply{On: q.From, ID: q.ID, Result: r, Owner: owner, Problem: j.Fault.String()})
	} else {
		m.answer(q, r, owner)
	}
	m.recordJob(s, j, r, owner)
	m.wake(s)
	s.Job = nil
	m.freeSlot()
	if r != cluster.Success {
		m.noteUnmoved(j.Drain, s.name, reason.Combine(whyDetail, reason.Literal(r.String()), j.Fault))
	}
}

// finished looks at what a job's end makes possible: the next request, moves that had to
// wait for it, services that depend on this one, and a start elsewhere.
func (m *Manager) finished(s *service, j *job) {
	// requests have waited: they come before what the cluster does by itself
	unwanted := m.nextRequests(s)
	if s.Job != nil && s.Job != j {
		s.Job.Joined = union(s.Job.Joined, j.Joined)
	}
	fresh := slices.DeleteFunc(slices.Clone(j.Joined), j.Tried.Has)
	if j.Request == nil || j.Kind == restart { // otherwise an administrator chose the node
		if target, ok := m.bestTarget(s, fresh, m.eligible()); ok {
			m.moveTo(s, target)
		}
	}
	if s.Owner != 0 && !m.stays(s, j) {
		m.evacuate(s)
	}
	m.bringBack(s)
	m.dependants(s.name)
	// Another node starts what its node was leaving; what it depends on is back; it was
	// added to cluster.conf again; or a node has come up that was not tried.
	again := j.Kind == remove || len(fresh) > 0 && (j.starts() || j.Kind == recovery)
	if !unwanted && (j.Kind == leave || j.Kind == stop && j.Request == nil || again) {
		m.consider(s, m.eligible())
	}
}

// stays reports whether a service is left on a drained node after a job: a move away has
// failed, and the next one would too. Where the target was lost another one may do.
func (m *Manager) stays(s *service, j *job) bool {
	failed := j.Drain == s.Owner
	lost := j.Target != 0 && j.Target != s.Owner && !m.eligible().Has(j.Target)
	if failed && lost {
		s.Vacated = 0
	}
	return failed && j.Target != s.Owner && !lost || j.LastResort && s.moveKind() == relocate
}

// nextRequests takes the requests that have waited for a service, up to one that leads
// to a job. It reports whether one of them wants it stopped.
func (m *Manager) nextRequests(s *service) (unwanted bool) {
	for s.Job == nil && len(s.Queue) > 0 {
		next := s.Queue[0]
		s.Queue = s.Queue[1:]
		unwanted = unwanted || next.Verb == cluster.Stop || next.Verb == cluster.Disable
		m.request(next)
	}
	return unwanted
}

// abandon drops a service's job and queue, its operation's result unknown.
func (m *Manager) abandon(s *service, r cluster.Result) {
	queue := s.Queue
	s.Queue = nil
	m.wake(s)
	s.SlotWait = nil
	if s.Job != nil {
		m.closeJob(s, r, 0)
	}
	for i := range queue {
		m.refuse(&queue[i], r, 0, "")
	}
}

// refuse answers a request that leads to no job, whether that is a success or not. It says why
// in words where the result alone does not.
func (m *Manager) refuse(r *Request, result cluster.Result, owner cluster.NodeID, why string) {
	m.do(Reply{On: r.From, ID: r.ID, Result: result, Owner: owner, Problem: why})
	m.record(cluster.Entry{Service: r.Service, What: string(r.Verb), By: r.By, From: owner, To: r.Target, Result: result, Reason: why})
}

// answer replies to a request, if a job has one.
func (m *Manager) answer(r *Request, result cluster.Result, owner cluster.NodeID) {
	if r != nil {
		m.do(Reply{On: r.From, ID: r.ID, Result: result, Owner: owner})
	}
}
