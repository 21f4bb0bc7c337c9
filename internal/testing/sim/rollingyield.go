package sim

import (
	"cmp"
	"maps"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// yielding is the state of I22: the drain of a rolling reboot never keeps a VM down.
type yielding struct {
	mayStopVMs bool
	strict     cluster.NodeIDs  // the nodes that an administrator may have drained, or has left drained
	worked     map[string]int64 // when each VM was last seen started
	keptDown   map[string]int64 // since when only the plan's drain keeps a VM down
}

// followDrains notes the drains that an ordered event makes an administrator's.
func (s *Sim) followDrains(m *rgmanager.Manager, ev rgmanager.Event) {
	y := &s.rolling.yielding
	switch r := ev.(type) {
	case rgmanager.Request:
		if r.Verb == cluster.Drain || r.Verb == cluster.Undrain {
			y.strict = y.strict.With(r.Target)
		}
	case rgmanager.RebootRequest:
		y.mayStopVMs = y.mayStopVMs || r.Options.StopVMs
		for _, h := range s.hosts {
			if r.Cancel && m.Nodes[h.ID] != nil && m.Nodes[h.ID].Drained {
				y.strict = y.strict.With(h.ID)
			}
		}
	}
}

// reserve returns the host that only a plan has drained, unless it runs its hooks or is going down.
func (s *Sim) reserve(st cluster.Status) *host {
	pending := st.Reboot.Pending()
	if len(pending) == 0 || !st.Member(pending[0].ID).Drained || s.rolling.strict.Has(pending[0].ID) {
		return nil
	}
	h := s.host(pending[0].ID)
	runsHooks := slices.ContainsFunc(slices.Collect(maps.Values(h.hooksEnd)), func(end int64) bool { return end > s.now })
	if runsHooks || h.rebooting || h.MutedUntil > s.now {
		return nil
	}
	return h
}

// checkYield is I22. Unlike I15, it also holds while faults last.
func (s *Sim) checkYield() {
	y, p := &s.rolling.yielding, s.inStep()
	before := y.keptDown
	if y.keptDown = map[string]int64{}; !s.rolling.requested || p == nil {
		return
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	if y.worked == nil {
		y.worked = map[string]int64{}
	}
	for _, svc := range st.Services {
		if svc.State == cluster.Started {
			y.worked[svc.Name] = s.now
		}
	}
	h := s.reserve(st)
	suspended := m.Maintenance.Active() || m.Stopping
	stalled := s.openUntil > s.now || p.stalledUntil > s.now-brief
	if h == nil || suspended || stalled {
		return
	}
	undrained := st
	undrained.Members = slices.Clone(st.Members)
	for i := range undrained.Members {
		n := &undrained.Members[i]
		n.Drained = n.Drained && n.ID != h.ID
	}
	for _, svc := range st.Services {
		c := m.Conf().Service(svc.Name)
		// A running plan goes on without the VMs that were down before its drain, or that it may stop.
		accepted := st.Reboot.State != cluster.PlanStopped && (y.mayStopVMs || y.worked[svc.Name] <= s.drained[h.ID])
		if c.VM == nil || svc.Flags != 0 || accepted || h.hadProblem(svc.Name) {
			continue
		}
		needsNode := s.couldRun(m, undrained, c, svc) && !s.couldRun(m, st, c, svc)
		if !needsNode || s.exempt(i15Stopped, subject{manager: m, service: svc.Name}) {
			continue
		}
		y.keptDown[svc.Name] = cmp.Or(before[svc.Name], s.now)
		if down := s.now - max(y.keptDown[svc.Name], p.viewAt); down > brief {
			s.fail("I22", "%s has been down for %d ms, and only the rolling reboot keeps it off node %d", svc.Name, down, h.ID)
		}
	}
}
