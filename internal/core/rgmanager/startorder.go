package rgmanager

import (
	"math"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// An automatic start waits for those of its predecessors that are coming up. The wait begins when the search has
// shown that the service runs nowhere, so it never delays an adoption. The queued job holds memory, but no slot.
//
// Two rules bound the wait: job.Awaits only shrinks, and each predecessor's turn ends after its ready_timeout.

var whyWaitEnded = reason.Define("wait-ended", "stopped waiting for {0}")

// startTurn is the time for which a service that is coming up may delay its successors. It continues across failed
// starts and lost nodes, and pauses while the service waits for its own predecessors.
type startTurn struct {
	Timer Op            `json:",omitzero"`
	Used  time.Duration `json:",omitempty"` // before Timer began
	Over  bool          `json:",omitempty"`
}

// after returns the names of a service's predecessors. A snapshot lacks those of a removed service.
func (s *service) after() []string {
	if s.removed {
		return nil
	}
	return s.conf.After
}

// waitsFor returns the predecessors that delay the start of a service.
func (s *service) waitsFor() []string {
	if s.Job == nil {
		return nil
	}
	return s.Job.Awaits
}

func (s *service) waits() bool { return len(s.waitsFor()) > 0 }

// indexStartOrder lists the services that take part in a start order, or did so before an update.
func (m *Manager) indexStartOrder() {
	for _, s := range m.order {
		s.successors = nil
	}
	for _, s := range m.order {
		for _, name := range s.after() {
			if p := m.Services[name]; p != nil {
				p.successors = append(p.successors, s)
			}
		}
	}
	m.sequenced = filter(m.order, func(s *service) bool {
		configured := len(s.after())+len(s.successors) > 0 || s.hasReadiness()
		underWay := s.waits() || s.Boot != (boot{}) || s.Turn != (startTurn{})
		return configured || underWay
	})
}

// comesUp reports whether a service is booting or starting, or the cluster is about to start it.
func (m *Manager) comesUp(s *service) bool {
	for range len(m.dependent) + 1 { // dependencies can form a cycle
		switch j := s.Job; {
		case s.State == cluster.Started:
			return s.booting() || m.node(s.Owner).leaves() && m.couldStart(s) // its successors leave the node first
		case j != nil && j.Kind != locateOnly && j.Kind != leave:
			return j.starts() && !j.Retry || j.Kind == recovery
		case !m.couldStart(s):
			return false
		case m.dependencyMet(s):
			// Nothing starts a <service> again whose start has failed.
			givenUp := s.State == cluster.Stopped && s.Changed != 0 && !m.retries(s) && m.unattended(s)
			return !givenUp || len(m.blockers(s, 0)) > 0
		}
		s = m.Services[s.conf.Depend]
	}
	return false
}

// couldStart reports whether a service should run, has not failed to, and has a node.
func (m *Manager) couldStart(s *service) bool {
	failed := s.State == cluster.Failed || s.State == cluster.Disabled || s.Backoff.Reported
	barred := m.Locked || s.Emigration == emigrated
	if m.protocol >= featureStartBars {
		barred = m.barred(s, endsTurn)
	}
	if failed || s.Frozen || barred || !m.shouldRun(s) {
		return false
	}
	online := m.eligible()
	rate := m.rater(s, online)
	return slices.ContainsFunc(online, func(id cluster.NodeID) bool { return rate(id).Allowed() })
}

// stillAwaited returns those of the named services for which s has to wait. It returns nil if there are none.
func (m *Manager) stillAwaited(s *service, names []string) (awaited []string) {
	for _, name := range names {
		precedes := slices.Contains(s.after(), name)
		if p := m.Services[name]; precedes && !p.Turn.Over && m.comesUp(p) {
			awaited = append(awaited, name)
		}
	}
	return awaited
}

// startInOrder starts a service after its search, unless it must wait first. The search is then repeated.
func (m *Manager) startInOrder(s *service) {
	j := s.Job
	if firstAttempt := !j.Waited && len(j.Tried) == 0 && !j.LastResort; firstAttempt && j.Request == nil && len(s.MayRun) == 0 {
		j.Awaits = m.stillAwaited(s, s.after())
	}
	if !s.waits() {
		m.startNow(s)
		return
	}
	j.Phase, j.Then, j.Waited = queued, finding, true
	m.freeSlot()
	text := cluster.WaitText(j.Awaits)
	m.note(j.Node, "notice", "%s %s", s.name, text)
	m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryWait, To: j.Node}, reason.Literal(text))
	for _, r := range s.Queue {
		m.later(func() { m.request(r) })
	}
	s.Queue = nil
}

// withdrawStart ends the job of a waiting service. The service is placed again unless a request prevents that.
func (m *Manager) withdrawStart(s *service) {
	s.Job.Joined = nil
	s.Job.addReason(reason.New(whyWaitEnded, strings.Join(s.waitsFor(), ", ")))
	m.giveUp(s, cluster.TryAgain)
	m.laterWith(s, func() {
		if m.startOwed(s) {
			m.consider(s, m.eligible())
		}
	})
}

// followStartOrder runs after each event. It continues the starts whose wait is over, and keeps the timers.
func (m *Manager) followStartOrder() {
	if len(m.sequenced) == 0 || !m.Quorate {
		return
	}
	online := m.eligible()
	for _, s := range m.sequenced {
		m.followBoot(s)
		if !s.waits() {
			continue
		}
		if seenRunning := len(m.nodesAmong(s.MayRun, (*node).hasReported)) > 0; seenRunning || !online.Has(s.Job.Node) {
			m.withdrawStart(s)
		}
	}
	if len(m.work) > 0 {
		return // a predecessor may be about to get a new job
	}
	var due []*service
	for _, s := range m.sequenced {
		if s.waits() {
			if s.Job.Awaits = m.stillAwaited(s, s.Job.Awaits); !s.waits() {
				due = append(due, s)
			}
		}
	}
	slices.SortFunc(due, m.compareRank)
	for _, s := range due {
		m.resume(s)
	}
	for _, s := range m.sequenced {
		m.timeTurn(s)
	}
}

// delayed returns the names of the services that wait for s.
func (s *service) delayed() (names []string) {
	for _, o := range s.successors {
		if slices.Contains(o.waitsFor(), s.name) {
			names = append(names, o.name)
		}
	}
	return names
}

func (m *Manager) timeTurn(s *service) {
	t := &s.Turn
	switch running := m.Timers[t.Timer.N]; {
	case *t != (startTurn{}) && !m.comesUp(s):
		m.keepTimer(s, &t.Timer, "", 0)
		*t = startTurn{}
	case running != nil && s.waits():
		t.Used += running.For - running.remaining(m.Now)
		m.keepTimer(s, &t.Timer, "", 0)
	case running != nil || t.Over || s.waits():
	case s.booting() || len(s.delayed()) > 0:
		t.Timer = m.startDeadline(s, readyTimer, max(0, s.guest().ReadyTimeout-t.Used))
	}
}

// turnOver handles the expiry of ready_timeout.
func (m *Manager) turnOver(s *service) {
	why := reason.New(whyNotReadyInTime, int(math.Round(s.guest().ReadyTimeout.Seconds())))
	if names := s.delayed(); len(names) > 0 {
		why = reason.New(whyNoLongerDelays, why, strings.Join(names, ", "))
	}
	m.note(0, "warning", "%s is %s", s.name, why.Summary())
	m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryReady, To: s.Owner, Result: cluster.Warning}, why)
	s.Turn = startTurn{Over: true}
	s.Unready = s.Unready || s.booting() && s.Boot.Delay == (Op{})
	m.endBoot(s)
}

// followsGuest reports whether a service has a VM, or starts after one through any chain of `after` and `depend`.
func (m *Manager) followsGuest(s *service, visited map[*service]bool) bool {
	if s == nil || visited[s] {
		return false
	}
	visited[s] = true
	follows := func(name string) bool { return m.followsGuest(m.Services[name], visited) }
	return s.hasGuest() || follows(s.conf.Depend) || slices.ContainsFunc(s.after(), follows)
}
