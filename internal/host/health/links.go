package health

import (
	"cmp"
	"context"
	"slices"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// layoutInterval is the time between two readings of the node's links.
const layoutInterval = 3 * time.Second

// wiring has readiness.Report.Wired and Portless, and the sequence number of their check.
type wiring struct {
	check           uint64
	wired, portless []string
	everWired       []string // the links that any check has found wired
}

func (w *wiring) take(check uint64, report readiness.Report) {
	w.check, w.wired, w.portless = check, report.Wired, report.Portless
	w.everWired = slices.Compact(slices.Sorted(slices.Values(slices.Concat(w.everWired, w.wired))))
}

// watchLinks checks the VMs that have a network after the links of the node have changed, until ctx is canceled. It
// waits until two readings agree, because a restart of the network passes through states that look broken.
func (m *Monitor) watchLinks(ctx context.Context) {
	var checked, last string
	for sleep(ctx, layoutInterval, nil) {
		links, err := m.o.Links()
		if err != nil {
			continue // the probes of the uplinks read the same list
		}
		now := links.Layout()
		if now == last && now != checked {
			checked = now
			m.recheckWhere(func(v *vm) bool { return slices.ContainsFunc(v.uses, isUplink) })
		}
		last = now
	}
}

func isUplink(t readiness.Target) bool { return t.Need.Kind == cluster.NeedUplink }

// addWiring adds the links that VMs use to the report.
func (m *Monitor) addWiring(report *cluster.NodeHealth) {
	for id, n := range m.needs {
		if id.Kind != cluster.NeedUplink {
			continue
		}
		switch vms := slices.DeleteFunc(slices.Clone(n.services), cluster.IsTree); {
		case len(vms) == 0:
		case slices.Contains(m.wiring.wired, id.Name):
			report.Wired = append(report.Wired, id.Name)
		case slices.Contains(m.wiring.portless, id.Name):
			report.Portless = append(report.Portless, cluster.PortlessProblem(id.Name, vms...))
			if slices.Contains(m.wiring.everWired, id.Name) {
				report.Unwired = append(report.Unwired, id.Name)
			}
		}
	}
	slices.Sort(report.Wired)
	slices.Sort(report.Unwired)
	slices.SortFunc(report.Portless, func(a, b cluster.Problem) int { return cmp.Compare(a.Need.Name, b.Need.Name) })
}

// usedAmong returns those of some links that are among a VM's targets, and not yet known.
func usedAmong(links []string, uses []readiness.Target, known []string) (used []string) {
	for _, t := range uses {
		if name := t.Need.Name; isUplink(t) && slices.Contains(links, name) && !slices.Contains(known, name) {
			used = append(used, name)
		}
	}
	return used
}
