package hardstop

import (
	"cmp"
	"iter"
	"maps"
	"reflect"
	"slices"

	"fangnetz/internal/model/cluster"
)

// maxStops limits a Ledger. It keeps old stops, because a host can return after weeks and report them again.
const maxStops = 4000

// maxAlike limits the stops of one service and kind, so that a guest that keeps crashing displaces nothing else. It
// exceeds the number of crashes that cmannotifyd collects for one message.
const maxAlike = 100

// Ledger is what one member knows about the runs of all services. Its zero value is empty.
type Ledger struct {
	Runs  map[string]*Run `json:"runs"`  // by service
	Stops []Stop          `json:"stops"` // in the order in which they were added
	// Absences has the nodes that await their fencing.
	Absences map[cluster.NodeID]Absence `json:"absences,omitempty"`

	migrations map[string]*migration // the latest of each service
	passes     int                   // of Follow
}

// Run is the presence of a service on a node.
type Run struct {
	Node  cluster.NodeID `json:"node"`
	Since int64          `json:"since"` // as in Stop; this member has seen the run without a gap
	Seen  int64          `json:"seen"`
	// LostAt is when this member has lost sight of the run, or 0.
	LostAt    int64 `json:"lost_at,omitempty"`
	Busy      bool  `json:"busy,omitempty"` // as in Placement
	Migrating bool  `json:"migrating,omitempty"`
	// Over is set if the run has ended, although the cluster may not know that yet.
	Over bool `json:"over,omitempty"`

	pass int
}

// Placement is what a quorum knows about the location of a service.
type Placement struct {
	Service  string
	On       cluster.NodeID // the member that runs it, or 0
	MayBeOn  cluster.NodeIDs
	Target   cluster.NodeID // of a migration without a result, or 0
	Busy     bool           // an operation is in progress that may end the run
	Starting bool
	Frozen   bool // the cluster does not restart it, and shows it as started even if it has ended
}

// Follow takes the placements of all services, at a cluster time. It reports whether more than Run.Seen has changed.
func (l *Ledger) Follow(placements iter.Seq[Placement], clusterTime, now int64) (changed bool) {
	if l.Runs == nil {
		l.Runs = map[string]*Run{}
	}
	l.passes++
	for p := range placements {
		if m := l.migrations[p.Service]; m != nil && !m.arrived && p.Starting {
			m.restarted = true // a later adoption would find the new run
		}
		r := l.Runs[p.Service]
		var before Run
		if r != nil {
			before = *r
		}
		resumes := p.On == before.Node && before.LostAt != 0 && !before.Over
		switch {
		case resumes && p.Frozen:
			r.LostAt = 0
		case p.On != 0 && (p.On != before.Node || resumes): // after a gap, it may be another run
			r = l.begin(p.Service, p.On, clusterTime)
		case r == nil || !p.MayBeOn.Has(r.Node):
			continue
		case p.On == 0:
			r.LostAt = cmp.Or(r.LostAt, now)
		case !r.Over:
			r.Seen = max(r.Seen, clusterTime)
		}
		r.Busy, r.pass = p.Busy, l.passes
		l.followMigration(p, r)
		before.Seen, before.pass = r.Seen, r.pass
		changed = changed || *r != before
	}
	count := len(l.Runs)
	maps.DeleteFunc(l.Runs, func(_ string, r *Run) bool { return r.pass != l.passes })
	return changed || len(l.Runs) != count
}

// begin adds a run whose times lie after those of the service's stops.
func (l *Ledger) begin(service string, node cluster.NodeID, at int64) *Run {
	for i := range l.Stops {
		if s := &l.Stops[i]; s.Service == service {
			at = max(at, s.Seen+1)
		}
	}
	r := &Run{Node: node, Since: at, Seen: at}
	l.Runs[service] = r
	for i := range l.Stops {
		if s := &l.Stops[i]; s.Service == service {
			l.noteRestart(s)
		}
	}
	return r
}

func (l *Ledger) noteRestart(s *Stop) {
	if r := l.Runs[s.Service]; r != nil && s.RestartedOn == 0 && r.Since > s.Seen {
		s.RestartedOn, s.RestartedAt = r.Node, r.Since
	}
}

// LoseSight records that this member no longer learns what happens, as without quorum.
func (l *Ledger) LoseSight(at int64) (changed bool) {
	for _, r := range l.Runs {
		if r.LostAt == 0 {
			r.LostAt, changed = at, true
		}
	}
	return changed
}

// rejoinTime outlasts the write that records a member's return.
const rejoinTime = 1000

// Reopen prepares a stored ledger that its member has last written at `alive`. A member that was out of the quorum then may
// have just returned, and the others know its guests as new runs.
func (l *Ledger) Reopen(self cluster.NodeID, alive int64, wentDown bool) {
	for _, r := range l.Runs {
		if unseen := r.LostAt != 0 && !r.Over; unseen && wentDown && r.Node == self {
			r.Seen = max(r.Seen, alive+rejoinTime)
		}
	}
	l.LoseSight(alive)
}

// Revive begins a new run if a service runs again on the node where its run is over, before the cluster has noticed.
func (l *Ledger) Revive(service string, node cluster.NodeID) (changed bool) {
	r := l.Runs[service]
	if r == nil || r.Node != node || !r.Over {
		return false
	}
	l.begin(service, node, r.Seen+1)
	return true
}

// End adds the stop of a service's run on s.Node, and returns it. The cluster need not have known that run.
func (l *Ledger) End(s Stop) Stop {
	s.Since, s.Seen = s.At, s.At
	switch r := l.Runs[s.Service]; {
	case r == nil:
	case r.Node == s.Node:
		s.Since, s.Seen, r.Over = r.Since, r.Seen, true
	case r.LostAt == 0: // it was a second copy
		s.RestartedOn, s.RestartedAt = r.Node, s.At
	}
	s, _ = l.Add(s)
	return s
}

// Forget drops the runs on a node.
func (l *Ledger) Forget(node cluster.NodeID) {
	maps.DeleteFunc(l.Runs, func(_ string, r *Run) bool { return r.Node == node })
}

// ForgetMissed drops the runs on other nodes that member `self` has not seen since it was last fenced. The quorum that
// has fenced it has seen them later, perhaps to a graceful end, and its members report them.
func (l *Ledger) ForgetMissed(self cluster.NodeID) {
	if fencing, ok := l.LastFencing(self); ok {
		maps.DeleteFunc(l.Runs, func(_ string, r *Run) bool {
			missed := r.LostAt != 0 && r.LostAt <= fencing.FencedAt
			return missed && r.Node != self
		})
	}
}

// LastFencing returns the stop that stands for the latest fencing of a node.
func (l *Ledger) LastFencing(node cluster.NodeID) (last Stop, ok bool) {
	for _, s := range l.Stops {
		if ofNode := s.Service == "" && s.Node == node; ofNode && s.FencedAt >= last.FencedAt {
			last, ok = s, true
		}
	}
	return last, ok
}

// Clone returns a copy that later changes do not affect.
func (l *Ledger) Clone() Ledger {
	c := Ledger{Runs: make(map[string]*Run, len(l.Runs)), Stops: slices.Clone(l.Stops), Absences: maps.Clone(l.Absences)}
	for name, r := range l.Runs {
		c.Runs[name] = new(*r)
	}
	return c
}

// Running returns the sorted services whose run on a node is not over.
func (l *Ledger) Running(node cluster.NodeID) (services []string) {
	for name, r := range l.Runs {
		if r.Node == node && !r.Over {
			services = append(services, name)
		}
	}
	slices.Sort(services)
	return services
}

// Add merges a report into the ledger, and returns the result.
func (l *Ledger) Add(s Stop) (merged Stop, isNew bool) {
	count := len(l.Stops)
	merged = s.merge(s) // sorts Told
	l.Stops = slices.DeleteFunc(l.Stops, func(o Stop) bool {
		same := s.SameRun(o)
		if same {
			merged = merged.merge(o)
		}
		return same
	})
	isNew = len(l.Stops) == count
	l.noteRestart(&merged)
	merged.Survived = merged.Survived || l.MayHaveMigrated(merged) && l.migrations[s.Service].arrived
	l.Stops = append(l.Stops, merged)
	l.limitAlike(merged)
	l.Stops = l.Stops[max(0, len(l.Stops)-maxStops):]
	return merged, isNew
}

// limitAlike keeps the newest maxAlike stops that are like s. It orders them by run, so all members keep the same ones.
func (l *Ledger) limitAlike(s Stop) {
	alike := func(o Stop) bool {
		sameSubject := o.Service == s.Service && (s.Service != "" || o.Node == s.Node)
		return sameSubject && o.Kind == s.Kind
	}
	var runs []int64
	for _, o := range l.Stops {
		if alike(o) {
			runs = append(runs, o.Since)
		}
	}
	if excess := len(runs) - maxAlike; excess > 0 {
		slices.Sort(runs)
		l.Stops = slices.DeleteFunc(l.Stops, func(o Stop) bool { return alike(o) && o.Since < runs[excess] })
	}
}

// Receive adds another member's report. `reply` is set if that member lacks something that the result has.
func (l *Ledger) Receive(s Stop) (merged Stop, isNew, reply bool) {
	merged, isNew = l.Add(s)
	return merged, isNew, !reflect.DeepEqual(merged, s.merge(s))
}
