package rgmanager

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// A request or an update can have effects after its reply. The forecasts in this file run on copies of the manager,
// and no decision reads them.

// laterMoves forecasts the moves that follow the running failback timers, in the order of their times.
func (m *Manager) laterMoves() (moves []cluster.LaterMove) {
	timers := filter(slices.Collect(maps.Values(m.Timers)), func(w *timer) bool { return w.Purpose == failbackTimer })
	if len(timers) == 0 {
		return nil
	}
	t, err := m.settled()
	if err != nil {
		return nil // the callers have copied the same state before
	}
	slices.SortFunc(timers, func(a, b *timer) int { return cmp.Or(cmp.Compare(a.Due, b.Due), cmp.Compare(a.Op.N, b.Op.N)) })
	for _, w := range timers {
		owners := map[string]cluster.NodeID{}
		for _, s := range t.m.order {
			owners[s.name] = s.Owner
		}
		t.stopped = nil
		t.step(Elapsed{Wait: w.Op, At: w.Due})
		t.run()
		for _, s := range t.m.order {
			from, stops := owners[s.name], slices.Contains(t.stopped, s.name)
			if from == 0 || from == s.Owner && !stops {
				continue
			}
			move := cluster.LaterMove{Service: s.name, From: m.nodeName(from), Stops: stops, At: m.Shown(w.Due) / 1000}
			if s.Owner != 0 {
				move.To = m.nodeName(s.Owner)
			}
			moves = append(moves, move)
		}
	}
	return moves
}

// listLaterMoves sets DryRun.Later after a request.
func (t *dryRun) listLaterMoves() {
	moves := t.m.laterMoves()
	for _, move := range moves {
		if move.Service == t.request.Service || !slices.Contains(t.pending, move) {
			t.Later = append(t.Later, move)
		}
	}
	t.pending = moves
}

// noteLaterMoves adds to the impacts of an update the first later move of each service.
func (m *Manager) noteLaterMoves(updated *dryRun, impacts []cluster.Impact) {
	anyway, moves := m.laterMoves(), updated.m.laterMoves()
	for i, impact := range impacts {
		if first := slices.IndexFunc(moves, func(l cluster.LaterMove) bool { return l.Service == impact.Service }); first >= 0 {
			impacts[i].Later, impacts[i].MovesAnyway = moves[first], slices.Contains(anyway, moves[first])
		}
	}
}

// fenceMissing simulates the fencing for which the end of maintenance mode waits, and the recovery that follows it.
func (t *dryRun) fenceMissing() {
	victims := t.m.nodesWhere((*node).victim)
	if !t.m.inMaintenance() || len(victims) == 0 {
		return
	}
	var lost []*service
	for _, id := range victims {
		var names []string
		for _, s := range filter(t.m.order, func(s *service) bool { return s.State == cluster.Recoverable && s.LastOwner == id }) {
			lost, names = append(lost, s), append(names, s.name)
		}
		step := "wait until " + t.m.nodeName(id) + " is fenced, unless it rejoins first"
		if len(names) > 0 {
			step += "; the fencing switches off " + strings.Join(names, ", ") + " hard"
		}
		t.Steps = append(t.Steps, step)
		if risk := t.m.fencingRisk(id); risk != "" {
			t.Warnings = append(t.Warnings, "the fencing of "+t.m.nodeName(id)+" needs an administrator: "+risk)
		}
	}
	t.lose(victims, nil)
	for _, s := range lost {
		if s.State != cluster.Started && t.m.shouldRun(s) {
			_, cause := t.m.whyLost(s)
			t.Steps = append(t.Steps, fmt.Sprintf("%s stays down: %s", s.name, cause))
		}
	}
}

// warnOfNewRisks warns of the services that are protected against a node's failure in `before`, but not after the
// simulated drain.
func (t *dryRun) warnOfNewRisks(before *Manager) {
	then, err := t.m.Protection("")
	if err != nil || len(then.Risks) == 0 {
		return
	}
	now, _ := before.Protection("") // without it, all risks count as new
	known := now.Unprotected()
	var warnings, stranded []string
	for _, r := range then.Risks {
		if r.Kind == cluster.RiskPlacement || r.Kind == cluster.RiskMemory {
			stranded = append(stranded, r.Services...)
		}
		r.Services = filter(r.Services, func(name string) bool { return !slices.Contains(known, name) })
		if len(r.Services) > 0 {
			warnings = append(warnings, "After the drain: "+r.String())
		}
	}
	canFailOver := func(name string) bool { return !slices.Contains(stranded, name) && !t.m.Services[name].Frozen }
	allAtRisk := len(then.Unprotected()) == then.Services
	if len(stranded) > 0 && allAtRisk && !slices.ContainsFunc(then.Unprotected(), canFailOver) {
		t.Warnings = append(t.Warnings, "After the drain, no VM or service can fail over.")
	}
	t.Warnings = append(t.Warnings, warnings...)
}
