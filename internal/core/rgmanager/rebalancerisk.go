package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// Evenly spread memory can leave no node with enough free memory to take over a large VM. A rebalance
// therefore simulates node failures (Manager.Protection) for each planned migration. It skips a migration
// that adds a risk, that is, a new way in which a service could fail to recover.

// riskBudget limits the migrations checked for one event: migrations × services × nodes may not exceed it,
// except that one is always checked. Each needs a protection report, and the current state may need one more.
// Reports run on the event loop, and each takes about 10 µs per service and node.
const riskBudget = 50_000

func (m *Manager) affordableChecks() int { return max(1, riskBudget/max(1, len(m.order)*len(m.Nodes))) }

// riskyMoves maps a target to the memory size of the smallest VM whose migration there adds a risk.
type riskyMoves map[cluster.NodeID]cluster.MiB

// covers reports whether a migration is already known to be risky. It assumes that a larger VM would add
// the same risk as a smaller one.
func (r riskyMoves) covers(s *service, target cluster.NodeID) bool {
	size, found := r[target]
	return found && s.Demand.Memory >= size
}

// skippedMove is a migration and a risk that it would add.
type skippedMove struct {
	improvement
	risk cluster.Risk
}

// safeImprovement returns the first proposal of `best` that adds no risk, and the proposals that it has skipped.
func (m *Manager) safeImprovement(best func(riskyMoves) improvement) (next improvement, skipped []skippedMove) {
	risky := riskyMoves{}
	var before []cluster.Risk
	for range m.affordableChecks() {
		if next = best(risky); next.service == nil {
			return next, skipped
		}
		added := m.risksAfter(next)
		if len(added) > 0 && len(risky) == 0 {
			before = m.risksAfter()
		}
		if added = newRisks(before, added); len(added) == 0 {
			return next, skipped
		}
		risky[next.target] = next.service.Demand.Memory
		skipped = append(skipped, skippedMove{next, added[0]})
	}
	return improvement{}, skipped
}

// risksAfter returns the risks in the protection report after the given migrations.
func (m *Manager) risksAfter(moves ...improvement) []cluster.Risk {
	m.reports++
	t, err := m.forecast()
	if err != nil {
		return nil // this should not happen, because the state has been encoded before
	}
	for _, move := range moves {
		t.m.adopt(t.m.Services[move.service.name], move.target)
	}
	report, _ := t.m.Protection("") // Protection fails only if Manager.forecast does, as above
	return report.Risks
}

// newRisks returns the risks in `after` that affect a service which has no risk of the same kind in
// `before`.
func newRisks(before, after []cluster.Risk) []cluster.Risk {
	known := map[cluster.RiskKind]map[string]bool{}
	for _, r := range before {
		if known[r.Kind] == nil {
			known[r.Kind] = map[string]bool{}
		}
		for _, name := range r.Services {
			known[r.Kind][name] = true
		}
	}
	return filter(after, func(r cluster.Risk) bool {
		return slices.ContainsFunc(r.Services, func(name string) bool { return !known[r.Kind][name] })
	})
}
