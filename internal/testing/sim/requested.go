package sim

import (
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// requestedState is what the administrators have asked for. The checker derives it from the ordered
// requests, their replies, updates and new quorums, and reads none of the manager's settings for it.
type requestedState struct {
	byID    map[string]*request
	ordered []*request // in the order in which they were first delivered

	heldBack   map[string]bool            // services that were down when a freeze or the lock ended; until they start or a node joins
	leftBehind map[string]cluster.NodeIDs // by service: the nodes that announced a shutdown while they ran it
	lastRun    map[string]cluster.NodeID  // by service: where it began to run last
	runs       map[location]period        // the latest run of a service on a node
}

// location is a service on a node.
type location struct {
	service string
	node    cluster.NodeID
}

func newRequestedState() requestedState {
	return requestedState{byID: map[string]*request{}, heldBack: map[string]bool{}, leftBehind: map[string]cluster.NodeIDs{},
		lastRun: map[string]cluster.NodeID{}, runs: map[location]period{}}
}

// refusals are the results of a request that has changed nothing.
var refusals = []cluster.Result{cluster.NoService, cluster.NoQuorum, cluster.FrozenService, cluster.InvalidOperation, cluster.Deadlock}

func (w *request) succeeded() bool { return w.answered && w.result == cluster.Success }

// mayHold reports whether an ordered request can still determine the state of its service.
func (w *request) mayHold() bool {
	return !w.superseded && !(w.answered && slices.Contains(refusals, w.result))
}

// outcomeUnknown reports whether a request has no reply, or one that is also given after a loss of contact.
func (w *request) outcomeUnknown() bool { return !w.answered || w.result == cluster.TryAgain }

// find returns the ordered requests with one verb for a service. The service is empty for the lock.
func (r *requestedState) find(service string, verb cluster.Verb) (found []*request) {
	for _, w := range r.ordered {
		if w.service == service && w.verb == verb {
			found = append(found, w)
		}
	}
	return found
}

// mayHold reports whether a request with this verb can be in effect.
func (r *requestedState) mayHold(service string, verb cluster.Verb) bool {
	return slices.ContainsFunc(r.find(service, verb), (*request).mayHold)
}

// opposites maps each verb that makes a setting to the verb that ends it, and the reverse.
var opposites = map[cluster.Verb]cluster.Verb{
	cluster.Freeze: cluster.Unfreeze, cluster.Unfreeze: cluster.Freeze, cluster.Lock: cluster.Unlock, cluster.Unlock: cluster.Lock,
	cluster.Drain: cluster.Undrain, cluster.Undrain: cluster.Drain, cluster.Disable: cluster.Enable,
	cluster.MaintenanceOff: cluster.MaintenanceOn,
}

// overtaken reports whether the opposite of a request was ordered after it.
func (r *requestedState) overtaken(w *request) bool {
	return slices.ContainsFunc(r.find(w.service, opposites[w.verb]), func(o *request) bool {
		return o.position > w.position && (w.service != "" || o.target == w.target)
	})
}

// supersede ends the effect of the requests with one verb that were ordered before w.
func (r *requestedState) supersede(w *request, verb cluster.Verb) {
	for _, o := range r.find(w.service, verb) {
		o.superseded = o.superseded || o.position < w.position
	}
}

// noteOrdered follows an event when the first node delivers it.
func (s *Sim) noteOrdered(ev rgmanager.Event) {
	state := &s.requests
	if leaving, ok := ev.(rgmanager.Leaving); ok {
		for at := range state.runs {
			if at.node == leaving.Node && state.lastRun[at.service] == at.node {
				state.leftBehind[at.service] = state.leftBehind[at.service].With(at.node)
			}
		}
	}
	if _, joined := ev.(rgmanager.Probed); joined { // a node reports its services, and all starts are considered
		clear(state.heldBack)
	}
	w := state.byID[rgmanager.RequestID(ev)]
	if w == nil || w.position > 0 {
		return
	}
	state.ordered = append(state.ordered, w)
	w.position, w.orderedAt = len(state.ordered), s.now
	switch w.verb {
	case cluster.Enable:
		delete(s.disabled, w.service)
	case cluster.Unfreeze:
		delete(s.frozen, w.service)
		s.noteHeldBack(w.service)
	case cluster.Unlock:
		if state.mayHold("", cluster.Lock) {
			for _, name := range allVMs {
				s.noteHeldBack(s.set.full(name))
			}
		}
	}
}

// noteHeldBack follows the end of a freeze or of the lock. In RHCS, neither is an event that starts a stopped
// service (docs/dev/rhcs/rgmanager.md, "Events and what they trigger"), and clusvcadm(8) says the same under -U
// and -u. A VM is not held back, because its start is retried (docs/differences.md, "Services and VMs").
func (s *Sim) noteHeldBack(service string) {
	s.requests.heldBack[service] = !isVM(service) && len(s.runsOn(service)) == 0
}

// noteReply follows the reply to a request.
func (s *Sim) noteReply(w *request, r rgmanager.Reply) {
	w.answered, w.result = true, r.Result
	w.finished = !w.outcomeUnknown()
	if !w.succeeded() {
		return
	}
	switch w.verb {
	case cluster.Unfreeze, cluster.Unlock:
		if !s.exempt(i11Lifted, subject{service: w.service}) {
			s.requests.supersede(w, opposites[w.verb])
		}
	case cluster.Enable:
		s.requests.supersede(w, cluster.Stop)
	case cluster.Disable:
		s.requests.supersede(w, cluster.Relocate)
	}
}

// carryRequests follows a new quorum. If it is exempt from keeping the settings, it may lack a freeze
// or disable that awaits its reply, and may have a freeze or lock that was lifted.
func (s *Sim) carryRequests(m *rgmanager.Manager, v rgmanager.View) {
	for _, w := range s.requests.ordered {
		unconfirmed := !w.answered && (w.verb == cluster.Freeze || w.verb == cluster.Disable)
		lifted := w.superseded && (w.verb == cluster.Freeze || w.verb == cluster.Lock)
		if (unconfirmed || lifted) && s.exempt(i11NewQuorum, subject{manager: m, view: &v, service: w.service}) {
			w.forgotten, w.superseded = true, false
		}
	}
}

// followRuns records when each service really begins and ends on a host. A start ends a completed stop.
func (s *Sim) followRuns() {
	begins, ends, state := s.world.Begins, s.world.Ends, &s.requests
	s.world.Begins = func(h *simhost.Host, name string, r *simhost.Run) {
		state.runs[location{name, h.ID}], state.lastRun[name] = period{s.now, s.now}, h.ID
		begins(h, name, r)
	}
	s.world.Ends = func(h *simhost.Host, name string) {
		s.noteRunEnded(location{name, h.ID})
		ends(h, name)
	}
}

func (s *Sim) noteRunEnded(at location) {
	s.endFork(at)
	s.noteAdoptedWrites(at)
	s.noteLastCopy(at)
	s.requests.runs[at] = period{s.requests.runs[at].first, s.now}
}

// followSettled runs once a second. When a service has no operation, its ordered requests have
// finished, even those whose replies were lost. If it also runs, no earlier stop holds any more.
func (s *Sim) followSettled() {
	if len(s.requests.ordered) == 0 {
		return
	}
	p := s.wholeCluster()
	if p == nil {
		return
	}
	for _, w := range s.requests.ordered {
		if w.service == "" || s.now-w.orderedAt < calm || p.core.Manager().Activity(w.service) != "" {
			continue
		}
		w.finished = true
		if w.verb == cluster.Stop && len(s.runsOn(w.service)) > 0 {
			w.superseded = true
		}
	}
	for name := range s.requests.heldBack {
		if len(s.runsOn(name)) > 0 {
			delete(s.requests.heldBack, name)
		}
	}
}

// requestedToRun reports whether no request keeps a stopped service from starting.
func (s *Sim) requestedToRun(service string) bool {
	state := &s.requests
	return !state.mayHold(service, cluster.Stop) && !state.mayHold("", cluster.Lock) && !state.heldBack[service]
}

// requestedOn reports whether an unfinished request with one of the verbs asks for a service on a
// node. As in RHCS, the default and the last resort is the node at which the request was made.
func (s *Sim) requestedOn(service string, on cluster.NodeID, verbs ...cluster.Verb) bool {
	return slices.ContainsFunc(s.requests.ordered, func(w *request) bool {
		named := w.from == on || w.verb == cluster.Enable && w.target == on
		return w.service == service && !w.finished && named && slices.Contains(verbs, w.verb)
	})
}

// failedByRequest reports whether a relocation has met a service that awaited recovery. As in RHCS,
// that leaves the service failed until it is disabled.
func (s *Sim) failedByRequest(service string) bool {
	return slices.ContainsFunc(s.requests.find(service, cluster.Relocate), func(w *request) bool {
		return !w.superseded && (w.outcomeUnknown() || w.result == cluster.Aborted)
	})
}

// awaitsItsNode reports whether shutdown_policy can have frozen a service for a node that has not returned.
func (s *Sim) awaitsItsNode(service string) bool {
	return slices.ContainsFunc(s.requests.leftBehind[service], func(id cluster.NodeID) bool {
		return !slices.Contains(s.listed(), s.host(id))
	})
}
