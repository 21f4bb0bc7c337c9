package sim

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// fenceBegun checks a fence method before it is run: the victim's delay is over,
// and after a round of one member another one has its turn.
func (s *Sim) fenceBegun(p *process, a rgmanager.Fence) {
	s.checkSpared(s.host(a.Victim), "it is fenced")
	s.endShownWaits(p, a)
	s.checkGrace(p, a)
	last := s.fencer[a.Victim]
	s.fencer[a.Victim] = round{p, a.On, a.Method, s.now}
	others := slices.ContainsFunc(p.members, func(o member) bool {
		m := p.core.Manager()
		return o.id != a.On && m.Member(o.id).Incarnation != 0 && !m.Nodes[o.id].Unsaved // its result would never arrive
	})
	fabric := slices.Contains(s.set.fencing, "fabric") // a member that is not unfenced runs nothing in its turn
	again := a.Method == 0 && last.by == a.On && last.seen == p && p.viewAt < last.at
	otherHasTurn := others && !fabric && p.core.InStep()
	if again && otherHasTurn && s.waiting(p, a.Victim) > 1 {
		s.fail("rule", "node %d tries to fence node %d again, and not another member", a.On, a.Victim)
	}
	for _, f := range p.core.Manager().Status(p.h.ID).Fencing {
		since, seen := p.evictionPendingSince[f.Node]
		if !seen || s.now-p.stalledUntil < 10_000 {
			continue
		}
		waited := (s.now - since) / 1000
		d := p.core.Conf().FenceDaemon
		victim := s.host(a.Victim)
		foundOff := !victim.powered || victim.offAt != 0 && victim.offAt >= since-agentPatience
		if p.core.Conf().OutageTimeout > 0 && foundOff {
			continue // "off" ends any wait
		}
		if f.Node == a.Victim && f.Attempts == 0 && len(f.Tried) == 0 && waited < int64(min(d.PostFailDelay, d.PostJoinDelay).Seconds())-1 {
			s.fail("rule", "node %d is fenced %d s after its loss, before any delay is over", a.Victim, waited)
		}
	}
}

// round is the latest run of a method on a victim.
type round struct {
	seen   *process
	by     cluster.NodeID
	method int
	at     int64
}

// waiting returns how many rounds on a victim have failed.
func (s *Sim) waiting(p *process, victim cluster.NodeID) int {
	for _, f := range p.core.Manager().Status(p.h.ID).Fencing {
		if f.Node == victim {
			return f.Attempts
		}
	}
	return 0
}

// alarmed wants a cluster to say that a VM runs twice on its members,
// whatever the reason.
func (s *Sim) alarmed() {
	if s.now-s.openUntil < 45_000 { // no ring formed, and nobody heard of another
		return
	}
	for _, name := range sorted(s.lies) {
		var on cluster.NodeIDs
		var p *process
		for _, h := range s.hosts {
			if h.Runs[name] == nil || h.cut {
				continue
			}
			if h.proc == nil || !h.proc.core.InStep() || !h.proc.quorate || s.now-h.proc.viewAt < 45_000 || s.now-h.MutedUntil < 45_000 || s.now-h.proc.stalledUntil < 45_000 {
				return
			}
			if p != nil && p.ring != h.proc.ring { // neither hears of the other
				return
			}
			on, p = on.With(h.ID), h.proc
		}
		if len(on) < 2 || s.now-s.lies[name] < 45_000 || p.core.Conf().Service(name) == nil {
			continue
		}
		i := slices.IndexFunc(p.core.Manager().Status(p.h.ID).Services, func(svc cluster.Service) bool { return svc.Name == name && len(svc.DuplicateOn) > 1 })
		if i < 0 {
			s.fail("alarm", "machine %s runs on %v, and nobody says so", name, on)
		}
	}
}
