package sim

import (
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// causes remembers what it takes to see that a healthy VM is not stopped
// without a cause, that a stop which failed stays to be seen, and that restarts
// in place are counted.
type causes struct {
	left     bool                // some node was told to leave
	failed   map[string]failure  // services whose stop failed
	restarts map[string]restarts // in place, one after the other, by service
	// seenLocal holds the VMs whose disk was a local file when the cluster first recorded it.
	seenLocal map[string]bool

	harm
}

// failure is a stop that failed, and what it should have stopped.
type failure struct {
	on cluster.NodeID
	at int64
	vm *simhost.Run
}

// restarts are those of one service on one node.
type restarts struct {
	on    cluster.NodeID
	times []int64
}

func newCauses() causes {
	return causes{failed: map[string]failure{}, restarts: map[string]restarts{}, seenLocal: map[string]bool{}, harm: newHarm()}
}

// healthy is how long a VM and its host must have been well for a stop of
// it to need a cause: decisions on what was before are over by then.
const healthy = 60_000

// stopBegun notes that a node has been told to stop a service.
func (s *Sim) stopBegun(p *process, a rgmanager.Stop) {
	h := p.h
	m := h.Runs[a.Service]
	if m != nil {
		s.askedFor(m).stop = s.now
	}
	if s.hasOwnCause(a) {
		return
	}
	if a.Hard {
		s.checkHardStop(h, a)
	}
	if svc := p.core.Manager().Services[a.Service]; m != nil && svc != nil && svc.Job != nil && svc.Job.Remedy {
		if svc.Job.Kind == "stop" { // fault_fencing repeats a stop that had its own cause
			return
		}
		if m.Health.Fault != cluster.FaultWatchdog {
			s.checkRemedy(h, a.Service)
		}
	}
	if m != nil && (h.hadProblem(a.Service) || m.Health.Fault == cluster.FaultWatchdog) && strings.Contains(s.set.limits, "fault_timeout") {
		return
	}
	if m == nil || !p.quorate {
		return
	}
	lastDisturbed := max(m.Since, p.quorateAt, h.MutedUntil, p.stalledUntil, s.formedAt)
	if s.now-lastDisturbed < healthy || s.exempt(ruleCause, subject{host: h, service: a.Service, run: m, hard: a.Hard}) {
		return
	}
	job, _, _ := strings.Cut(p.core.Manager().Activity(a.Service), ",")
	wanted := func(verbs ...string) bool {
		for _, v := range verbs {
			if s.wanted[v+" "+a.Service] || s.wanted[v+" "] {
				return true
			}
		}
		return false
	}
	c := p.core.Conf().Service(a.Service)
	ok := true
	switch {
	case c == nil:
	case a.Hard:
		ok = s.excluded(p, h.ID) || !p.core.Manager().Quorate // by fewer votes than the ring has
	case job == "recover":
		ok = !m.Health.OK // its status check has failed
	case job == "leave":
		ok = s.left || wanted(string(managerSwitch)) || p.core.Manager().Nodes[h.ID].PendingEviction != nil
	case job == "stop", job == "disable":
		ok = wanted("stop", "disable", "update") || c.Depend != ""
	case job == "relocate", job == "migrate":
		ok = wanted("relocate", "migrate", "drain", "undrain", "update") || c.Domain != "" || c.Exclusive > 0 || s.set.exclusive()
		ok = ok || p.core.Manager().Nodes[h.ID].State == "leaving" // a node has come back in time to take it
	case job == "restart":
		ok = wanted("restart")
	}
	if !ok {
		s.fail("cause", "node %d is to stop %s (%s), which is well and nobody asked for that", h.ID, a.Service, job)
	}
}

// excluded reports whether the cluster gives a node nothing.
func (s *Sim) excluded(p *process, id cluster.NodeID) bool {
	for _, m := range p.core.Manager().Status(id).Members {
		if m.ID == id {
			return m.Problem != ""
		}
	}
	return false
}

// stopFailed notes that the end of a failed stop has been ordered.
func (s *Sim) stopFailed(p *process, a rgmanager.Stop) {
	if m := p.h.Runs[a.Service]; m != nil && p.quorate && !a.Hard {
		s.failed[a.Service] = failure{p.h.ID, s.now, m}
	}
}

// hidden looks whether a stop that failed is shown as something else while the
// machine runs on (I6).
func (s *Sim) hidden() {
	p := s.inStep()
	for _, name := range sorted(s.failed) {
		f := s.failed[name]
		h := s.host(f.on)
		if h.Runs[name] != f.vm || s.exempt(i6FailureShown, subject{service: name}) {
			delete(s.failed, name)
			continue
		}
		if p == nil || s.now-f.at < healthy || s.now-p.viewAt < healthy || s.now-s.lifted[name] < healthy || h.proc == nil || h.proc.ring != p.ring {
			continue
		}
		for _, svc := range p.core.Manager().Status(p.h.ID).Services {
			if svc.Name == name && (svc.State == cluster.Stopped || svc.State == cluster.Disabled && !s.wanted["disable "+name]) && p.core.Manager().Activity(name) == "" {
				s.fail("I6", "%s is shown as %s, and its stop on node %d failed", name, svc.State, f.on)
			}
		}
	}
}

// startBegun checks the start of a service against the limits: after
// max_restarts in place, within restart_expire_time, it has to go elsewhere.
func (s *Sim) startBegun(p *process, service string) {
	c := p.core.Conf().Service(service)
	inPlace := strings.HasPrefix(p.core.Manager().Activity(service), "recover,") && lastOwner(p.core.Manager().Status(p.h.ID), service) == p.h.ID
	_, elsewhere := p.core.Manager().BestTarget(service, cluster.NodeIDs{p.h.ID})
	if c == nil || c.MaxRestarts == 0 || !inPlace || !elsewhere || s.formedAt > s.now-1000 {
		delete(s.restarts, service)
		return
	}
	r := s.restarts[service]
	if r.on != p.h.ID {
		r = restarts{on: p.h.ID}
	}
	r.times = append(r.times, s.now)
	for c.RestartExpire > 0 && r.times[0] <= s.now-c.RestartExpire.Milliseconds() {
		r.times = r.times[1:]
	}
	s.restarts[service] = r
	if len(r.times) > 2*c.MaxRestarts+1 && s.formedAt < r.times[0] { // once more as a last resort, and after that again
		s.fail("rule", "%s is restarted on node %d for the %d. time: max_restarts is %d", service, p.h.ID, len(r.times), c.MaxRestarts)
	}
}
