package rgmanager

import (
	"fmt"
	"iter"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
)

// addHistory adds an entry to the history on every node. The entry ends at the current time, which is also the
// default for e.Began.
func (m *Manager) addHistory(e cluster.Entry) {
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
		m.addHistory(cluster.Entry{Service: s.name, What: "postpone", From: owner, To: j.Target, Reason: j.Fault.Summary()})
		return
	}
	if j.Retry && s.State == cluster.Stopped {
		return // a failed retry is not recorded; the service's status shows the latest cause (its incident)
	}
	e := cluster.Entry{Began: j.Began, Service: s.name, What: j.what(), From: j.From, To: owner, Result: r, Reason: j.Why.Summary(),
		Failure: m.shownFailure(s, j.Began)}
	if r == cluster.Success && j.foundRunning() { // the rating of the nodes has played no part
		e.What, e.Reason = "adopt", "the service was already running"
	}
	if j.Request != nil {
		e.By = j.Request.By
	}
	if r != cluster.Success && owner == 0 && j.Kind != stop && j.Kind != disable {
		e.To = j.Node // the node where the job failed
	}
	m.addHistory(e)
}

// foundRunning reports whether an automatic start has found its service running.
func (j *job) foundRunning() bool {
	found := func(r reason.Reason) bool { return r.Code == whyFoundOn }
	return j.Kind == start && j.Request == nil && slices.ContainsFunc(j.Why.Parts(), found)
}

// what returns the name under which the job appears in the history.
func (j *job) what() string {
	switch {
	case j.Request != nil:
		return string(j.Request.Verb)
	case j.Remedy:
		return string(recovery)
	case j.Kind == locateOnly && len(j.RunningOn) > 1:
		return "doubled"
	case j.Kind == locateOnly:
		return "adopt"
	case j.Drain != 0 && j.Drain == j.Target && j.Kind != recovery:
		return "undrain"
	case j.Drain != 0 && j.Kind != recovery:
		return "drain"
	case j.balances():
		return "balance"
	case j.rebalances():
		return string(cluster.Rebalance)
	case j.Kind == migrate || j.Kind == relocate:
		return "failback"
	}
	return string(j.Kind)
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
	if m.addHistory(ev.Entry); ev.ID != "" {
		m.do(Reply{On: ev.Entry.From, ID: ev.ID})
	}
}

// Placements returns where each service runs, for the account of hard stops. It is meaningful only with quorum.
func (m *Manager) Placements() iter.Seq[hardstop.Placement] {
	return func(yield func(hardstop.Placement) bool) {
		for _, s := range m.order {
			p := hardstop.Placement{Service: s.name, MayBeOn: s.MayRun, Frozen: s.Frozen, Busy: s.Job != nil && s.Job.Kind != locateOnly}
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
