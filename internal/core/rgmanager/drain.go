package rgmanager

import (
	"slices"
	"strings"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A drain is a goal. The state holds the flag node.Drained and the requests that wait for a result. The moves follow
// from them, so no failure of a cmand can lose one.

// joinTime is how long a drain waits for a member that has not reported its services.
const joinTime = time.Minute

var whyReversed = reason.Define("reversed", "reversed by the {0} request of {1}")

// drain handles a drain or undrain request. A drained node accepts no services. Its services are migrated,
// or relocated if they cannot migrate. Frozen services, and services with no eligible target, stay. An
// undrain moves the services back.
func (m *Manager) drain(r Request) {
	switch {
	case m.conf.NodeByID(r.Target) == nil:
		m.replyNow(&r, cluster.TargetDead, 0, "")
	case !m.Quorate:
		m.replyNow(&r, cluster.NoQuorum, 0, "")
	default:
		if why := m.drainRequested(r); why != "" {
			m.replyNow(&r, cluster.TryAgain, 0, why)
			return
		}
		m.pursue(r)
	}
}

// pursue makes a request the goal of its node. A request without an ID comes from a rolling reboot, and gets no
// reply.
func (m *Manager) pursue(r Request) {
	n := m.node(r.Target)
	if r.Verb == cluster.Undrain && n.ManagerStopped {
		n.Drained = false
		m.intentChanged()
		m.replyNow(&r, cluster.Success, 0, reason.New(whyAwaitsManager, m.nodeName(r.Target)).String())
		return
	}
	m.changeGoal(r, func() {
		n.Drained = r.Verb == cluster.Drain
		m.intentChanged()
	})
}

// changeGoal begins a drain or an undrain. `set` stores its reason.
func (m *Manager) changeGoal(r Request, set func()) {
	id, n, drained := r.Target, m.node(r.Target), r.Verb == cluster.Drain
	if n.Drain != nil && n.drained() != drained {
		m.reverse(r)
	}
	if n.Drain == nil {
		n.Drain = &drain{Request: r, Began: m.Now, Failed: map[string]reason.Reason{}}
	} else {
		n.Drain.Joined = append(n.Drain.Joined, r)
	}
	set()
	for _, s := range m.order {
		if s.Owner == id || s.Home == id {
			m.retryMove(s)
		}
	}
	if drained {
		return
	}
	m.evaluate()
	m.failback(id)
}

// reverse fails the requests that r contradicts, and cancels their moves unless those have begun.
func (m *Manager) reverse(r Request) {
	why := reason.New(whyReversed, r.Verb, r.By)
	for _, s := range m.order {
		j := s.Job
		if j == nil || j.Phase != queued || j.Then == finding || !j.serves(r.Target) || m.node(s.Owner).leaves() {
			continue
		}
		if j.Then == stopping {
			m.transition(s, cluster.Started)
		}
		j.addReason(why)
		m.finish(s, cluster.Failure)
	}
	m.endDrain(r.Target, cluster.TryAgain, why.String())
}

// serves reports whether the job is an automatic move from a drained node, or back to a node.
func (j *job) serves(id cluster.NodeID) bool {
	moves := j.Request == nil && (j.Kind == migrate || j.Kind == relocate)
	return moves && (j.Drain == id || j.Drain == 0 && j.Target == id && !j.Remedy)
}

// drain holds the drain or undrain requests of a node. They are answered when all moves have ended, and the result
// depends on where the services are then.
type drain struct {
	Request Request
	// Joined holds the later requests with the same verb.
	Joined []Request `json:",omitempty"`
	Began  Time
	// Failed holds the reason why a service was not moved or why its move failed, by full service name.
	Failed map[string]reason.Reason
	// Overdue is set when the requests have waited joinTime for a joining member.
	Overdue bool `json:",omitempty"`
	// BusyOver is set when the requests have waited busy_timeout for busy VMs.
	BusyOver bool `json:",omitempty"`
}

// requests returns the requests that wait for a reply. d may be nil.
func (d *drain) requests() []Request {
	if d == nil {
		return nil
	}
	return filter(append([]Request{d.Request}, d.Joined...), func(r Request) bool { return r.ID != "" || r.From != 0 })
}

// interruptMoves marks the moves of drains and undrains whose source or target has lost its cmand. Their failure
// says nothing about the next attempt.
func (m *Manager) interruptMoves(left cluster.NodeIDs) {
	if len(left) == 0 {
		return
	}
	for _, s := range m.order {
		s.StuckOn = 0
		switch j := s.Job; {
		case j == nil || !left.Has(j.Origin) && !left.Has(j.Target):
		case j.Drain != 0:
			j.Interrupted = true
		case j.serves(j.Target) && m.node(j.Target).Drain != nil:
			j.Joined = j.Joined.With(j.Target)
		}
	}
}

// noteUnmoved records why the pending drain or undrain of node id could not move a service. The reason
// appears in the reply to that request.
func (m *Manager) noteUnmoved(id cluster.NodeID, name string, why reason.Reason) {
	if n := m.node(id); n.Drain != nil {
		n.Drain.Failed[name] = why
	}
}

// drainMove returns the job that moves a service off its drained owner, or records why the service stays.
func (m *Manager) drainMove(s *service) *job {
	id := s.Owner
	if !m.node(id).drained() {
		return nil
	}
	p := m.pinned(s, forDrain)
	switch p {
	case pinMaintenance, pinBusy, pinNotStarted, pinDependencyLost:
		return nil // the drain's result depends on what follows
	}
	online := m.eligible()
	target, why := m.drainTarget(s, p, online)
	if !why.IsZero() {
		m.noteUnmoved(id, s.name, why)
		return nil
	}
	m.setHome(s, id)
	j := &job{Kind: s.moveKind(), Origin: id, Target: target, Drain: id,
		Why: reason.New(whyNodeDrained, m.nodeName(id), m.why(s, target, online))}
	if !m.node(id).Drained {
		j.Why = reason.New(whyComma, reason.New(whyManagerStoppedOn, m.nodeName(id)), m.why(s, target, online))
	}
	if refusal := m.cpuRefusal(s, target); !refusal.IsZero() && !m.Locked && m.mayMove(s, id, target) {
		j.Kind = relocate
		j.addReason(refusal)
	}
	return j
}

// drainTarget returns the node to which a drain moves an idle service, or why the service stays. p is the service's
// pin. The lack of a target is reported in place of a pin whose end would not help.
func (m *Manager) drainTarget(s *service, p pin, online cluster.NodeIDs) (cluster.NodeID, reason.Reason) {
	target, ok := m.bestTarget(s, online.Without(s.Owner), online)
	switch {
	case p == pinFrozen || p == pinDuplicate:
	case !ok:
		return 0, reason.Combine(whyDetail, reason.New(whyNoTarget), m.stuck(s))
	case p == pinStorageHangs || p == pinSparedGuest:
	case !s.migratory() && !m.mayMove(s, s.Owner, target):
		return 0, reason.Combine(whyDetail, reason.New(whyNoTarget), m.whyUnfit(s, target))
	}
	return target, m.whyStays(s, p)
}

// answerDrains replies to the drain and undrain requests whose moves have all ended.
func (m *Manager) answerDrains() {
	for id, n := range m.allNodes {
		if n.Drain == nil || m.moving(id) || m.awaitsMembers(id) || m.awaitsIdleVMs(id) {
			continue
		}
		result := cluster.Success
		failed, later := m.remains(id)
		if len(failed) > 0 {
			result = cluster.Failure
		}
		why := strings.Join(slices.Concat(failed, later, m.drainWarnings(id)), "\n")
		m.drainEnded(id)
		m.endDrain(id, result, why)
	}
}

func (m *Manager) endDrain(id cluster.NodeID, result cluster.Result, why string) {
	d := m.node(id).Drain
	m.node(id).Drain = nil
	m.stopTimer(drainTimer, id)
	m.stopTimer(busyDrainTimer, id)
	for _, r := range d.requests() {
		m.do(Reply{On: r.From, ID: r.ID, Result: result, Problem: why})
		m.addHistory(cluster.Entry{Began: d.Began, What: r.Verb.Entry(), By: r.By, To: id, Result: result}, reason.Literal(why))
	}
}

// awaitsMembers reports whether the requests of a node wait for a cmand that restarts, because services have yet
// to move. It starts the timer that limits the wait for a joining member.
func (m *Manager) awaitsMembers(id cluster.NodeID) bool {
	n := m.node(id)
	absent := m.anyNode(func(n *node) bool { return n.State == lost })
	silent := !n.Drain.Overdue && m.AwaitsProbe()
	if !absent && !silent {
		return false
	}
	toMove := func(s *service) bool {
		return !s.Frozen && (n.drained() && s.MayRun.Has(id) || !n.drained() && s.Home == id)
	}
	if !slices.ContainsFunc(m.order, toMove) {
		return false
	}
	if !absent && !m.timerRuns(drainTimer, id) {
		m.startTimer(joinTime, drainTimer, id)
	}
	return true
}

// remains describes the services that a finished drain or undrain has not moved, one line each.
// `failed` lists the services that may still run on the drained node, or whose move has failed. `later`
// lists the services that will return to the undrained node later, which is not a failure.
func (m *Manager) remains(id cluster.NodeID) (failed, later []string) {
	n := m.node(id)
	for _, s := range m.order {
		_, noted := n.Drain.Failed[s.name]
		hasLeft := !s.MayRun.Has(id) && (!noted || n.drained() && s.State == cluster.Started)
		if isBack := !n.drained() && (!noted || s.Owner == id); hasLeft || isBack {
			continue
		}
		line := s.name + ": " + m.whyLeftOn(s, id).String()
		if !n.drained() && s.Home == id {
			later = append(later, line)
		} else {
			failed = append(failed, line)
		}
	}
	return failed, later
}

var (
	whyUntilFenced   = reason.Define("until-fenced", "the service may be running there until {0} has been fenced")
	whyHasFailed     = reason.Define("has-failed", "the service has failed")
	whyDisabledThere = reason.Define("disabled-there", "the service is disabled but may be running there")
	whyInState       = reason.Define("in-state", "the service is {0}")
	whyMayRunThere   = reason.Define("may-run-there", "the service may be running there")
)

// whyLeftOn explains why a service has not left a drained node, or has not returned to an undrained one.
func (m *Manager) whyLeftOn(s *service, id cluster.NodeID) reason.Reason {
	n := m.node(id)
	var cause reason.Reason
	if n.Drain != nil {
		cause = n.Drain.Failed[s.name]
	}
	switch there := s.MayRun.Has(id); {
	case there && n.drained() && !n.isMember():
		return reason.New(whyUntilFenced, m.nodeName(id))
	case s.State == cluster.Failed:
		return reason.Combine(whyDetail, reason.New(whyHasFailed), cause)
	case s.State == cluster.Disabled && there:
		return reason.New(whyDisabledThere)
	case there && s.Frozen:
		return reason.New(whyInState, "frozen")
	case s.State != cluster.Started:
		return reason.Combine(whyDetail, reason.New(whyInState, s.State), cause)
	case cause.IsZero():
		return reason.New(whyMayRunThere)
	}
	return cause
}

// moving reports whether a job is still moving a service from or to a node that has a pending drain or
// undrain request.
func (m *Manager) moving(id cluster.NodeID) bool {
	n := m.node(id)
	return m.anyJob(func(s *service) bool {
		j := s.Job
		switch {
		case j.Drain == id:
			return true
		case n.drained():
			// A job may still move a service that noteUnmoved has recorded as not moved.
			_, noted := n.Drain.Failed[s.name]
			return noted || s.Owner == id || s.MayRun.Has(id) || j.Node == id || j.Target == id || j.Origin == id
		}
		startsThere := j.Kind == start && j.Node == id
		mayFailBack := j.Request == nil && j.Joined.Has(id) || s.Home == id
		return j.serves(id) || startsThere || mayFailBack
	})
}
