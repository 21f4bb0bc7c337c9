package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Evenly spread memory can leave no node with room for a large VM. A rebalance therefore computes
// the protection report that each migration would lead to, and skips one that adds a risk.

// riskBudget limits the reports that one event may compute, as reports × services × nodes. They
// run on the event loop, and one takes about 10 µs for each service and node.
const riskBudget = 50_000

// riskyMoves has, by target, the smallest VM whose arrival was found to add a risk.
type riskyMoves map[cluster.NodeID]cluster.MiB

// covers assumes that a larger VM would add the same risk.
func (r riskyMoves) covers(s *service, target cluster.NodeID) bool {
	size, found := r[target]
	return found && s.Demand.Memory >= size
}

// safeImprovement returns the most useful migration that adds no risk, and a line for each one
// that it has skipped.
func (m *Manager) safeImprovement() (next improvement, skipped []string) {
	risky := riskyMoves{}
	var before []cluster.Risk
	for range max(1, riskBudget/max(1, len(m.order)*len(m.Nodes))) {
		if next = m.bestImprovement(risky); next.service == nil {
			return next, skipped
		}
		added := m.risksAfter(next)
		if len(added) > 0 && len(risky) == 0 {
			before = m.risksAfter(improvement{})
		}
		if added = newRisks(before, added); len(added) == 0 {
			return next, skipped
		}
		risky[next.target] = next.service.Demand.Memory
		if len(skipped) < maxOthers {
			skipped = append(skipped, fmt.Sprintf("%s was not moved to %s, because that would add a risk. %s", next.service.name, m.nodeName(next.target), added[0]))
		}
	}
	return improvement{}, skipped
}

// risksAfter returns the risks of the protection report after a migration, or without one.
func (m *Manager) risksAfter(move improvement) []cluster.Risk {
	t, err := m.forecast()
	if err != nil {
		return nil // the state has been encoded before
	}
	if move.service != nil {
		t.m.adopt(t.m.Services[move.service.name], move.target)
	}
	report, _ := t.m.Protection("") // as above
	return report.Risks
}

// newRisks returns the risks that affect a service which had no risk of their kind before.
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
