package rgmanager

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// drain handles a drain or undrain request. A drained node accepts no services. Its services are migrated,
// or relocated if they cannot migrate. Frozen services, and services with no eligible target, stay. An
// undrain moves the services back.
func (m *Manager) drain(r Request) {
	n := m.node(r.Target)
	switch {
	case m.conf.NodeByID(r.Target) == nil:
		m.refuse(&r, cluster.TargetDead, 0, "")
		return
	case !m.Quorate:
		m.refuse(&r, cluster.NoQuorum, 0, "")
		return
	case n.Drain != nil:
		m.refuse(&r, cluster.TryAgain, 0, m.nodeName(r.Target)+" is being drained or undrained")
		return
	}
	n.Drained, n.Drain = r.Verb == cluster.Drain, &drain{Request: r, Began: m.Now, Failed: map[string]reason.Reason{}}
	m.intentChanged()
	if n.Drained {
		m.placeEach(m.ranked, m.evacuate)
		return
	}
	m.placeEach(m.ranked, m.bringBack)
	m.evaluate()
	m.failback(r.Target)
}

// drain is a pending drain or undrain request. It is answered when all moves have ended, and the result
// depends on where the services are then.
type drain struct {
	Request Request
	Began   Time
	// Failed holds the reason why a service was not moved or why its move failed, by full service name.
	Failed map[string]reason.Reason
}

// noteUnmoved records why the pending drain or undrain of node id could not move a service. The reason
// appears in the reply to that request.
func (m *Manager) noteUnmoved(id cluster.NodeID, name string, why reason.Reason) {
	if n := m.node(id); n.Drain != nil {
		n.Drain.Failed[name] = why
	}
}

// evacuate moves a service off its owner if the owner is drained.
func (m *Manager) evacuate(s *service) {
	id := s.Owner
	n := m.node(id)
	movable := s.Job == nil && s.State == cluster.Started && !m.dependencyLost(s)
	if m.paused() || !n.Drained || !movable {
		return
	}
	online := m.eligible()
	target, ok := m.bestTarget(s, online.Without(id), online)
	k := s.moveKind()
	switch {
	case s.Frozen:
		m.noteUnmoved(id, s.name, reason.New(whyFrozen))
	case len(s.DuplicateOn) > 1:
		m.noteUnmoved(id, s.name, reason.New(whyDuplicate))
	case !ok:
		m.noteUnmoved(id, s.name, reason.Combine(whyDetail, reason.New(whyNoTarget), m.stuck(s)))
	case m.storageHangs(s):
		m.noteUnmoved(id, s.name, m.whyPinned(s))
	case k == relocate && !m.mayMove(s, id, target):
		m.noteUnmoved(id, s.name, reason.Combine(whyDetail, reason.New(whyNoTarget), m.whyUnfit(s, target)))
	case m.Locked && k == relocate:
		m.noteUnmoved(id, s.name, reason.New(whyLockedNoMigration))
	case !n.takesPart():
		m.noteUnmoved(id, s.name, reason.New(whyUnreachable, m.nodeName(id)))
	default:
		m.setHome(s, id)
		m.begin(s, &job{Kind: k, Origin: id, Target: target, Drain: id,
			Why: reason.New(whyNodeDrained, m.nodeName(id), m.why(s, target, online))})
	}
}

// setHome records the node that a service has to leave as its "home node", so that the service can return
// later. An earlier home node is kept.
func (m *Manager) setHome(s *service, id cluster.NodeID) {
	if s.Home == 0 {
		s.Home = id
	}
}

// updateHome updates service.Home, the node to which a service will return, after a job has ended.
func (m *Manager) updateHome(s *service, j *job) {
	returning := j.Drain != 0 && j.Drain == j.Target
	unfit := returning && m.protocol >= FeatureNewestData && !m.mayMove(s, s.Owner, j.Target)
	switch {
	case j.Request != nil && j.From != s.Owner && j.Kind != restart:
		s.Home = 0 // an administrator has moved or stopped the service
	case returning && s.Owner != j.Target && (s.Owner == 0 || j.Phase == queued || !m.eligible().Has(j.Target) || unfit):
		// Move the service back later: it is stopped, its move had not begun, or its home node cannot take it.
		s.Home = j.Target
	case j.Tried.Has(s.Home) && m.eligible().Has(s.Home):
		s.Home = 0 // the service failed to start on its home node
	case j.Request == nil && j.Drain == 0 && j.Target != 0 && j.Target == s.Owner:
		s.Home = 0 // the service has moved to a better node
	}
}

// bringBack moves a service back to its home node, the node that it had to leave, unless that node is still
// drained. If the move is only temporarily impossible, the service keeps its home node and returns later.
func (m *Manager) bringBack(s *service) {
	id := s.Home
	n := m.node(id)
	if m.paused() || id == 0 || n.Drained {
		return
	}
	k, dependency := s.moveKind(), m.Services[s.conf.Depend]
	staysOff := s.State == cluster.Disabled || s.State == cluster.Failed
	switch online := m.eligible(); {
	case s.Job != nil:
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterJob))
	case n.leaves():
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterJoin, m.nodeName(id)))
	case !m.lists(id) || s.Owner == id || staysOff:
		s.Home = 0
	case s.State != cluster.Started || m.dependencyLost(s):
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterStart))
	case dependency != nil && dependency.Job != nil:
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterDependency, s.conf.Depend))
	case s.Frozen:
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterUnfreeze))
	case len(s.DuplicateOn) > 1:
		m.noteUnmoved(id, s.name, reason.New(whyDuplicate))
	case m.Locked && k == relocate:
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterUnlock))
	case !online.Has(id):
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterJoin, m.nodeName(id)))
	case m.storageHangs(s):
		m.noteUnmoved(id, s.name, m.whyPinned(s))
	case !m.mayTry(s, id):
		m.noteUnmoved(id, s.name, reason.New(whyReturnsWhenFit, m.problems(s, id, anyProblem)))
	case m.onProbation(id):
		m.noteUnmoved(id, s.name, reason.New(whyReturnsAfterDelay))
	case !m.fit(s, id, online).Allowed() || m.comparePeers(s, id, s.Owner) > 0:
		s.Home = 0
		why := m.explain(s, m.rater(s, online)(id))
		m.noteUnmoved(id, s.name, reason.New(whyHomeIneligible, why))
	default:
		s.Home = 0
		why := whyNodeBack
		if n.Drain != nil {
			why = whyNodeUndrained
		}
		m.begin(s, &job{Kind: k, Origin: s.Owner, Target: id, Drain: id, Why: reason.New(why, m.nodeName(id))})
	}
}

// answerDrains replies to the drain and undrain requests whose moves have all ended.
func (m *Manager) answerDrains() {
	for _, id := range m.nodeIDs() {
		d := m.node(id).Drain
		if d == nil || m.moving(id) {
			continue
		}
		result := cluster.Success
		failed, later := m.remains(id)
		if len(failed) > 0 {
			result = cluster.Failure
		}
		why := strings.Join(slices.Concat(failed, later, m.unmanagedGuests(id)), "\n")
		m.node(id).Drain = nil
		m.do(Reply{On: d.Request.From, ID: d.Request.ID, Result: result, Problem: why})
		m.record(cluster.Entry{Began: d.Began, What: string(d.Request.Verb), By: d.Request.By, To: id, Result: result, Reason: why})
	}
}

// unmanagedGuests warns of the guests that a drain cannot move, because cluster.conf does not list them.
func (m *Manager) unmanagedGuests(id cluster.NodeID) (warnings []string) {
	n := m.node(id)
	for _, g := range n.Size.Unmanaged {
		if n.Drained && n.takesPart() && g.Running {
			warnings = append(warnings, g.Name+": this unmanaged guest keeps running on "+m.nodeName(id)+", and a reboot would stop it")
		}
	}
	return warnings
}

// remains describes the services that a finished drain or undrain has not moved, one line each.
// `failed` lists the services that may still run on the drained node, or whose move has failed. `later`
// lists the services that will return to the undrained node later, which is not a failure.
func (m *Manager) remains(id cluster.NodeID) (failed, later []string) {
	n := m.node(id)
	for _, s := range m.order {
		cause, noted := n.Drain.Failed[s.name]
		why := cause.String()
		switch there := s.MayRun.Has(id); {
		case !there && (!noted || n.Drained && s.State == cluster.Started), !n.Drained && (!noted || s.Owner == id):
			continue
		case there && n.Drained && !n.takesPart():
			why = "the service may be running there until " + m.nodeName(id) + " has been fenced"
		case s.State == cluster.Failed:
			why = reason.Combine(whyDetail, reason.Literal("the service has failed"), cause).String()
		case s.State == cluster.Disabled && there:
			why = "the service is disabled but may be running there"
		case there && s.Frozen:
			why = "the service is frozen"
		case s.State != cluster.Started:
			why = reason.Combine(whyDetail, reason.Literal("the service is "+s.State.String()), cause).String()
		}
		line := s.name + ": " + cmp.Or(why, "the service may be running there")
		if !n.Drained && s.Home == id {
			later = append(later, line)
		} else {
			failed = append(failed, line)
		}
	}
	return failed, later
}

// moving reports whether a job is still moving a service from or to a node that has a pending drain or
// undrain request.
func (m *Manager) moving(id cluster.NodeID) bool {
	drained := m.node(id).Drained
	return m.anyJob(func(s *service) bool {
		// A job may still move a service that noteUnmoved has recorded as not moved.
		_, noted := m.node(id).Drain.Failed[s.name]
		j := s.Job
		return j.Drain == id || drained && (noted || s.Owner == id || s.MayRun.Has(id) || j.Node == id || j.Target == id || j.Origin == id)
	})
}
