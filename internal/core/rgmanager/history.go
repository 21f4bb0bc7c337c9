package rgmanager

import (
	"fmt"
	"iter"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
)

// addHistory adds an entry to the history on every node, and words its reason. The entry ends at the current time,
// which is also the default for e.Began.
func (m *Manager) addHistory(e cluster.Entry, why reason.Reason) {
	e.Reason = why.Summary()
	m.addEntry(e)
}

// addFenceHistory is addHistory for a fencing, or a failure of one.
func (m *Manager) addFenceHistory(e cluster.Entry, r cluster.FenceReport) {
	e.What, e.Fence, e.Reason = cluster.EntryFence, &r, r.String()
	m.addEntry(e)
}

// addEntry adds an entry whose reason is already worded, or that needs none.
func (m *Manager) addEntry(e cluster.Entry) {
	if e.Began == 0 {
		e.Began = m.Now
	}
	e.Began, e.Ended = min(m.Shown(e.Began), m.Shown(m.Now)), m.Shown(m.Now)
	m.do(History{e})
}

// addJobHistory adds a finished job to the history.
func (m *Manager) addJobHistory(s *service, j *job, r cluster.Result, owner cluster.NodeID) {
	if j.Kind == locateOnly && (j.AlreadyReported || len(j.RunningOn) < 2 && owner == j.From) {
		return // the owner is unchanged, and no new duplicate instance was found
	}
	if j.Kind == start && len(j.Awaits) > 0 {
		return // nothing has happened since the entry for the wait
	}
	if j.postponed {
		m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryPostpone, From: owner, To: j.Target}, j.Fault)
		return
	}
	if j.Retry && s.State == cluster.Stopped {
		return // a failed retry is not recorded; the service's status shows the latest cause (its incident)
	}
	what, why := j.outcome(r)
	e := cluster.Entry{Began: j.Began, Service: s.name, What: what, From: j.From, To: owner, Result: r,
		Failure: m.shownFailure(s, j.Began), Found: r == cluster.Success && j.foundRunning()}
	if j.Request != nil {
		e.By = j.Request.By
	}
	if r != cluster.Success && owner == 0 && j.Kind != stop && j.Kind != disable {
		e.To = j.Node // the node where the job failed
	}
	moves := j.Kind == migrate || j.Kind == relocate
	if moves && r != cluster.Success && e.To == e.From && j.Target != 0 {
		e.To = j.Target
	}
	m.addHistory(e, why)
}

// outcome returns the kind and the reason of a finished job's entry.
func (j *job) outcome(r cluster.Result) (cluster.EntryKind, reason.Reason) {
	automatic := j.Kind == start && j.Request == nil
	if automatic && r == cluster.Success && j.foundRunning() { // the rating of the nodes has played no part
		return cluster.EntryAdopt, reason.New(whyAdopted)
	}
	return j.what(), j.Why
}

// foundRunning reports whether a start has found its service running.
func (j *job) foundRunning() bool {
	found := func(r reason.Reason) bool { return r.Code == whyFoundOn }
	starts := j.Kind == start || j.Kind == enable || j.Kind == enableByDomain
	return starts && slices.ContainsFunc(j.Why.Parts(), found)
}

// what returns the kind of the job's history entry.
func (j *job) what() cluster.EntryKind {
	switch {
	case j.Request != nil:
		return j.Request.Verb.Entry()
	case j.Remedy:
		return cluster.EntryRecover
	case j.Kind == locateOnly && len(j.RunningOn) > 1:
		return cluster.EntryDoubled
	case j.Kind == locateOnly:
		return cluster.EntryAdopt
	case j.Drain != 0 && j.Drain == j.Target && j.Kind != recovery:
		return cluster.Undrain.Entry()
	case j.Drain != 0 && j.Kind != recovery:
		return cluster.Drain.Entry()
	case j.balances():
		return cluster.EntryBalance
	case j.rebalances():
		return cluster.Rebalance.Entry()
	case j.Kind == migrate || j.Kind == relocate:
		return cluster.EntryFailback
	}
	return cluster.EntryKind(j.Kind)
}

// Noted adds an entry to the history for something that one node has seen. The manager answers with a Reply.
type Noted struct {
	ID    string        `json:",omitempty"`
	Entry cluster.Entry // From is the sender
}

func (Noted) kind() string { return "noted" }
func (e Noted) String() string {
	return fmt.Sprintf("noted %s of %s on %d", e.Entry.What, e.Entry.Service, e.Entry.From)
}

func (m *Manager) noted(ev Noted) {
	m.addEntry(ev.Entry)
	if ev.ID != "" {
		m.do(Reply{On: ev.Entry.From, ID: ev.ID})
	}
}

// Placements returns where each service runs, for the account of hard stops. It is meaningful only with quorum.
func (m *Manager) Placements() iter.Seq[hardstop.Placement] {
	return func(yield func(hardstop.Placement) bool) {
		for _, s := range m.order {
			p := hardstop.Placement{Service: s.name, MayBeOn: s.MayRun, Frozen: s.Frozen, Busy: s.Job != nil && s.Job.Kind != locateOnly}
			p.Starting = s.Job != nil && s.Job.Phase == starting
			if s.PendingMigration != nil {
				p.Target = s.PendingMigration.To
			}
			runs := s.State == cluster.Started || s.State == cluster.Stopping
			if runs && s.MayRun.Has(s.Owner) && m.hasReportedService(s, s.Owner) {
				p.On = s.Owner
			}
			if !yield(p) {
				return
			}
		}
	}
}

// LossCause returns why a victim must be fenced. It returns "" if this quorum has formed without the node, and so cannot
// know what has happened to it.
func (m *Manager) LossCause(id cluster.NodeID) string {
	if v := m.node(id).Victim; !v.AtStartup {
		return v.Why.String()
	}
	return ""
}
