package hardstop

import (
	"maps"

	"fangnetz/internal/model/cluster"
)

// A source that fails just after the switchover takes no guest with it. Its fencing, and its own ledger after the
// reboot, still end the run. The members that find the guest on the target therefore mark such stops as survived.

// migration is a run that has begun to leave its node.
type migration struct {
	run       Stop // has the fields that Stop.SameRun reads
	to        cluster.NodeID
	arrived   bool
	restarted bool // the cluster has begun to start the guest again
}

func (l *Ledger) followMigration(p Placement, r *Run) {
	r.Migrating = p.Target != 0 && p.Target != r.Node
	switch m := l.migrations[p.Service]; {
	case r.Migrating:
		if l.migrations == nil {
			l.migrations = map[string]*migration{}
		}
		l.migrations[p.Service] = &migration{run: Stop{Service: p.Service, Node: r.Node, Since: r.Since, Seen: r.Seen}, to: p.Target}
	case m != nil && p.On == m.run.Node && !p.Busy: // the guest has stayed, or is back
		delete(l.migrations, p.Service)
	}
}

// NoteArrival takes a history entry, which may end a migration. It returns the stops of the run on the source.
func (l *Ledger) NoteArrival(e cluster.Entry) (stops []Stop) {
	m := l.migrations[e.Service]
	placed := e.Result == cluster.Success && e.What.Effect() >= cluster.Moves
	if m == nil || m.arrived || !placed {
		return nil
	}
	keptRunning := e.Found || e.What == cluster.EntryAdopt || e.What.Effect() == cluster.MovesLive
	m.arrived = keptRunning && e.To == m.to && !m.restarted
	if !m.arrived {
		delete(l.migrations, e.Service)
	}
	for i, s := range l.Stops {
		if s.SameRun(m.run) {
			l.Stops[i].Survived = s.Survived || m.arrived
			stops = append(stops, l.Stops[i])
		}
	}
	return stops
}

// MayHaveMigrated reports whether the guest of a stop has reached another node, or may have.
func (l *Ledger) MayHaveMigrated(s Stop) bool {
	m := l.migrations[s.Service]
	return m != nil && s.SameRun(m.run)
}

// DoubtArrivals drops the open migrations to other nodes. Without quorum, member `self` could miss a start there.
func (l *Ledger) DoubtArrivals(self cluster.NodeID) {
	maps.DeleteFunc(l.migrations, func(_ string, m *migration) bool { return !m.arrived && m.to != self })
}
