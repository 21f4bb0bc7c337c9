package sim

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// outlived fails if a service outlives its dependency by more than a stop takes, either in the
// status or on the hosts.
func (s *Sim) outlived() {
	p := s.inStep()
	stalled := s.openUntil > s.now || p != nil && p.stalledUntil > s.now // its quorum may have ended
	if p == nil || stalled || p.core.Manager().Maintenance.Active() || s.now-p.viewAt < long {
		clear(s.bereft)
		return
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	shown := map[string]cluster.Service{}
	for _, svc := range st.Services {
		shown[svc.Name] = svc
	}
	muted := slices.ContainsFunc(s.hosts, func(h *host) bool { return s.now-h.MutedUntil < long })
	for i := range m.Conf().Services {
		c := &m.Conf().Services[i]
		name, svc, other := c.FullName(), shown[c.FullName()], shown[c.Depend]
		o := m.Conf().Service(c.Depend)
		if frozen := (svc.Flags|other.Flags)&cluster.Frozen != 0; o == nil || frozen || muted {
			delete(s.bereft, name)
			continue
		}
		otherDown := other.State == cluster.Stopped || other.State == cluster.Disabled || other.State == cluster.Recoverable
		inStatus := svc.State == cluster.Started && m.Activity(name) == "" && otherDown
		onHosts := len(s.runsOn(name)) > 0 && len(s.runsOn(o.FullName())) == 0
		switch {
		case !inStatus && !onHosts, s.exempt(ruleOutlives, subject{manager: m, status: &st, service: name, peer: o.FullName()}):
			delete(s.bereft, name)
		case s.bereft[name] == 0:
			s.bereft[name] = s.now
		case inStatus && s.now-s.bereft[name] > brief, s.now-s.bereft[name] > 100_000+s.planned.slowness():
			s.fail("rule", "%s (%s) outlives %s (%s), which it depends on, by %d ms", name, svc.State, c.Depend, other.State, s.now-s.bereft[name])
		}
	}
}

// rested fails if a service stays stopped although it could run (I10).
func (s *Sim) rested() {
	p := s.inStep()
	if p == nil {
		clear(s.idle)
		return
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	suspended := m.Maintenance.Active() || m.Stopping
	stalled := s.openUntil > s.now || p.stalledUntil > s.now-brief
	if suspended || stalled || s.exempt(i10IdleCluster, subject{manager: m, status: &st}) {
		clear(s.idle)
		return
	}
	var fit cluster.NodeIDs
	for _, n := range st.Members {
		if n.Manager && !n.Emptied() && n.Problem == "" && s.host(n.ID).MutedUntil < s.now {
			fit = fit.With(n.ID)
		}
	}
	for _, svc := range st.Services {
		nodes := s.eligibleNodes(m.Conf(), m.Conf().Service(svc.Name), fit) // one alone does not start what has failed there
		due := len(nodes) > 1 && s.startable(m, svc) && s.requestedToRun(svc.Name) && !s.awaitsAbsentHost(p, svc.Name)
		if !due || s.exempt(i10Idle, subject{manager: m, service: svc.Name}) {
			delete(s.idle, svc.Name)
			continue
		}
		if s.idle[svc.Name] == 0 {
			s.idle[svc.Name] = s.now
		}
		if s.now-s.idle[svc.Name] > brief {
			s.fail("rule", "%s has been stopped for %d ms, and could run", svc.Name, s.now-s.idle[svc.Name])
		}
	}
}

// startable reports whether a service is stopped and has nothing to wait for.
func (s *Sim) startable(m *rgmanager.Manager, svc cluster.Service) bool {
	c := m.Conf().Service(svc.Name)
	stopped := svc.State == cluster.Stopped && svc.Flags == 0 && m.Activity(svc.Name) == ""
	if !stopped || c.Depend != "" {
		return false
	}
	return len(m.MayRunOn(svc.Name)) == 0 && !s.delayed(m, svc.Name) && !s.failing[svc.Name]
}
