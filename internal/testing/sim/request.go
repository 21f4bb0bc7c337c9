package sim

import (
	"slices"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// request is a request that waits for its answer.
type request struct {
	verb      cluster.Verb // or update, acknowledge, fence_node
	service   string
	text      string // of an update
	target    cluster.NodeID
	at        int64
	answered  bool
	withdrawn bool // and said to be
	predicted *prediction

	from           cluster.NodeID
	position       int // among the ordered requests, from 1
	orderedAt      int64
	result         cluster.Result // if answered
	finished       bool           // the cluster works on it no more
	superseded     bool           // a later request or start has ended its effect
	drainedAtOrder bool           // its target was drained just after it was ordered
	forgotten      bool           // an update has removed its service, or a new quorum was exempt from keeping it
}

// request has an administrator ask a host's cmand for something.
func (s *Sim) request(h *host, verb cluster.Verb, service string, target cluster.NodeID, byDomain bool) {
	w := &request{verb: verb, service: service, target: target}
	if verb == cluster.ForceOff { // it promises all that a disable does
		w.verb, s.wanted[string(verb)+" "+service] = cluster.Disable, true
	}
	r := rgmanager.Request{ID: "dry run", From: h.ID, By: "root", Verb: verb, Service: service, Target: target, ByDomain: byDomain}
	if p := s.predictor(); p != nil {
		s.predictRequest(p, w, r)
	}
	s.ask(h, w, func(id string) rgmanager.Event {
		r.ID, r.At = id, s.time().UnixMilli()
		return h.dated(r)
	})
}

// ask has a host's cmand take a request, whose caller may give up.
func (s *Sim) ask(h *host, w *request, event func(id string) rgmanager.Event) {
	p := h.proc
	if p == nil {
		return
	}
	s.requested(w)
	p.input(func() []local.Effect {
		id, effects, ok := p.core.Request(s.time(), event)
		if ok {
			w.at, w.from = s.now, h.ID
			p.asked[id], s.requests.byID[id] = w, w
			if patient := s.faultsOff || s.patient || s.rolling.homes != nil; !patient && h.rng.IntN(2) == 0 {
				s.after(between(h.rng, 0, pick[int64](h.rng, 20, 5000, 20_000)), func() { s.giveUp(p, id) })
			}
		}
		return effects
	})
}

// giveUp has an administrator wait no longer for an answer.
func (s *Sim) giveUp(p *process, id string) {
	p.input(func() []local.Effect {
		if w := p.asked[id]; !w.answered && p.core.Withdraw(id) {
			s.trace(p.h.ID, "withdraws %s %s", w.verb, w.service)
			w.withdrawn, s.withdrawn[id] = true, true
		}
		return nil
	})
}

// acknowledge has an administrator say at one host that another one is off.
func (s *Sim) acknowledge(at, off *host) {
	s.ask(at, &request{verb: "acknowledge"}, func(id string) rgmanager.Event {
		return rgmanager.Acknowledged{ID: id, From: at.ID, At: s.time().UnixMilli(), By: "root", Node: off.ID, Incarnation: at.proc.core.Manager().Incarnation(off.ID)}
	})
}

// requested notes a request that is about to be made.
func (s *Sim) requested(w *request) {
	s.maintenance.requested(w)
	s.wanted[string(w.verb)+" "+w.service] = true
	s.asked(w, s.now)
	switch w.verb {
	case cluster.Unfreeze, cluster.Enable, cluster.Relocate, cluster.Restart, cluster.Migrate:
		s.lifted[w.service] = s.now
	}
}

// everRequested reports whether one of the verbs was requested for a service at any time in this
// run. The service is empty for requests that have none.
func (s *Sim) everRequested(service string, verbs ...cluster.Verb) bool {
	return slices.ContainsFunc(verbs, func(v cluster.Verb) bool { return s.wanted[string(v)+" "+service] })
}

// carriedOut wants what was withdrawn never to happen: I9.
func (s *Sim) carriedOut(p *process, ev rgmanager.Event) {
	if s.withdrawn[rgmanager.RequestID(ev)] {
		s.fail("I9", "node %d hears a request that was withdrawn: %s", p.h.ID, ev)
	}
	s.understood(p, ev)
	if w, m := s.requests.byID[rgmanager.RequestID(ev)], p.core.Manager(); w != nil && w.position == 0 && m != nil {
		w.drainedAtOrder = m.Intent().Drained.Has(w.target)
		if w.verb == cluster.Drain {
			s.drainOrdered[w.target] = s.now
		}
	}
	s.noteOrdered(ev)
}

// replied takes an answer: I9.
func (s *Sim) replied(p *process, r rgmanager.Reply) {
	w := p.asked[r.ID]
	switch {
	case s.exempt(i9Reply, subject{process: p, request: w, requestID: r.ID}):
		return
	case w == nil:
		s.fail("I9", "node %d is told the answer %q, and has not asked", p.h.ID, r)
		return
	case w.withdrawn:
		s.fail("I9", "node %d is told the answer to %s %s, which was withdrawn: %q", p.h.ID, w.verb, w.service, r)
		return
	case w.answered:
		s.fail("I9", "node %d is told the answer to %s %s twice, now %q", p.h.ID, w.verb, w.service, r)
		return
	}
	s.noteReply(w, r)
	s.checkPrediction(w, r)
	s.checkCause(w, r)
	s.trace(p.h.ID, "answer to %s %s: %s", w.verb, w.service, r.Result)
	if w.verb == cluster.MaintenanceOn && r.Problem != "" {
		s.trace(p.h.ID, "log: %s", r.Problem)
	}
	if r.Result == cluster.Success && !s.exempt(i9Success, subject{request: w}) {
		s.succeeded(p, w, r)
	}
}

// selfExplanatory lists the results whose own text says all that there is to say.
var selfExplanatory = []cluster.Result{cluster.Success, cluster.AlreadyRunning, cluster.NoService, cluster.NoQuorum,
	cluster.FrozenService, cluster.Deadlock}

// checkCause checks that the reply to a failed request for a service names the cause.
func (s *Sim) checkCause(w *request, r rgmanager.Reply) {
	if w.service != "" && r.Problem == "" && !slices.Contains(selfExplanatory, r.Result) {
		s.fail("I9", "the answer to %s %s names no cause: %q", w.verb, w.service, r)
	}
}

// succeeded checks what a reply of Success promises, or remembers it for later checks.
func (s *Sim) succeeded(p *process, w *request, r rgmanager.Reply) {
	switch w.verb {
	case "update":
		s.pushed[r.To] = w.text
	case cluster.Drain:
		s.emptied(p, w)
	case cluster.MaintenanceOn:
		s.maintenance.confirm(w)
	case cluster.Freeze:
		s.rememberSetting(s.frozen, p, w)
	case cluster.Disable:
		s.rememberSetting(s.disabled, p, w)
		s.checkStopped(w)
	case cluster.Stop, manualStart: // I23: the start guard admits no second copy
		s.checkStopped(w)
	case cluster.Enable, cluster.Relocate, cluster.Migrate, cluster.Restart, cluster.Convalesce, cluster.Pause, cluster.Resume, cluster.Reset:
		s.checkRan(w, r)
	case cluster.Unfreeze, cluster.Lock, cluster.Unlock, cluster.Undrain, cluster.MaintenanceOff:
		s.checkSetting(p, w)
	case managerSwitch: // checkManager and checkMoves judge its effect
	case backupReport:
		s.checkBackup(p)
	default:
		s.fail("I9", "no check verifies Success of %s", w.verb)
	}
}

// checkStopped checks Success of a stop or disable: no copy that is older than the request still runs (I9).
func (s *Sim) checkStopped(w *request) {
	for _, h := range s.hosts {
		r := h.Runs[w.service]
		if s.violated(i9Stopped, subject{host: h, other: h, service: w.service, run: r}, r != nil && r.Since <= w.at) {
			s.fail("I9", "%s %s is answered with Success, but it still runs on node %d", w.verb, w.service, h.ID)
		}
	}
}

// rememberSetting records an acknowledged freeze or disable for I11.
func (s *Sim) rememberSetting(acknowledged map[string]mark, p *process, w *request) {
	listed := p.core.Conf().Service(w.service) != nil // an update may have removed it meanwhile
	if listed && !w.forgotten && !s.requests.overtaken(w) {
		acknowledged[w.service] = mark{applied: p.core.Applied()}
	}
}

// awaitsReply reports whether a client of this cmand still waits.
func (p *process) awaitsReply() bool {
	for _, w := range p.asked {
		if !w.answered && !w.withdrawn {
			return true
		}
	}
	return false
}
