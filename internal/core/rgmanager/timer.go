package rgmanager

import (
	"maps"
	"time"

	"fangnetz/internal/model/cluster"
)

// A delay is an action (Wait) whose end comes back as an event (Elapsed), so that
// all replicas see it at the same place of the order. One member counts the time
// for all.

// timer is a running Wait.
type timer struct {
	Op Op
	// On is the member that counts the time. When it is gone another one begins
	// again, so a timer may last longer than For, and never less.
	On      cluster.NodeID
	For     time.Duration
	Purpose purpose
	// Node is the node that it is about.
	Node cluster.NodeID
	// Service is set instead for a timer that Manager.supervise keeps.
	Service string `json:",omitempty"`
}

func (w *timer) wait() Wait {
	return Wait{ID: w.Op, On: w.On, For: w.For, Backoff: backoffKinds[w.Purpose]}
}

// purpose is what a timer of a node is for.
type purpose string

const (
	graceTimer    purpose = "grace"    // its cmand has GraceTime to come back
	fenceTimer    purpose = "fence"    // the delay before its fencing, or before the next round
	ringTimer     purpose = "ring"     // it must have left the ring, since an agent has reported success
	outliveTimer  purpose = "outlive"  // it must have ended its VMs, if it was cut off from its storage only
	unfenceTimer  purpose = "unfence"  // the pause before it tries again to unfence itself
	departTimer   purpose = "depart"   // the pause before what may run there is looked for again
	doubtTimer    purpose = "doubt"    // the pause before it is asked again what it could not tell
	evacuateTimer purpose = "evacuate" // its VMs must have migrated: its host is shut down
	byHandTimer   purpose = "byhand"   // it must have left the ring, since fence_node has succeeded; node.ByHand owns it
	switchTimer   purpose = "switch"   // members must have confirmed maintenance mode; state.Switch owns it
	settleTimer   purpose = "settle"   // the pause before both ends of a migration are asked again; the job owns it
	failbackTimer purpose = "failback" // failback_delay
	evictTimer    purpose = "evict"    // it must have left the membership, since fault_fencing has evicted it

	retryTimer   purpose = "retry"   // the pause before a stopped service is started again
	resumeTimer  purpose = "resume"  // the pause before a paused VM is resumed
	resumedTimer purpose = "resumed" // resumeTime
	stableTimer  purpose = "stable"  // stableTime
	faultTimer   purpose = "fault"   // fault_timeout
	deadTimer    purpose = "dead"    // libvirtd has this long to confirm the end of a QEMU process
)

// GraceTime is how long a node's cmand may be gone, its ring going on, before
// the node is fenced.
const GraceTime = 15 * time.Second

// startTimer starts counting time on the lowest member, and returns its name.
func (m *Manager) startTimer(d time.Duration, p purpose, id cluster.NodeID) Op {
	return m.addTimer(&timer{For: d, Purpose: p, Node: id})
}

func (m *Manager) addTimer(w *timer) Op {
	w.Op, w.On = m.nextOp(), m.lowestMember()
	m.Timers[w.Op.N] = w
	m.do(w.wait())
	return w.Op
}

// keepTimer makes *op a timer of a service with that purpose, or none if the purpose is empty.
// A timer that already has the purpose keeps counting.
func (m *Manager) keepTimer(s *service, op *Op, p purpose, d time.Duration) {
	if *op != (Op{}) {
		if w := m.Timers[op.N]; w != nil && w.Purpose == p {
			return
		}
		delete(m.Timers, op.N)
		*op = Op{}
	}
	if p != "" {
		*op = m.addTimer(&timer{For: d, Purpose: p, Service: s.name})
	}
}

// cancelTimers ends the timers that Manager.supervise keeps for a service.
func (m *Manager) cancelTimers(s *service) {
	m.keepTimer(s, &s.Backoff.Timer, "", 0)
	m.keepTimer(s, &s.FaultTimer, "", 0)
}

// timerRuns reports whether there is a wait for a node and a purpose.
func (m *Manager) timerRuns(p purpose, id cluster.NodeID) bool {
	for _, w := range m.Timers {
		if w.Purpose == p && w.Node == id {
			return true
		}
	}
	return false
}

// stopTimer forgets the waits for a node and a purpose.
func (m *Manager) stopTimer(p purpose, id cluster.NodeID) {
	maps.DeleteFunc(m.Timers, func(_ uint64, w *timer) bool { return w.Purpose == p && w.Node == id })
}

// elapsed takes the end of a timer. One that was stopped meanwhile is not known
// any more.
func (m *Manager) elapsed(ev Elapsed) {
	if !m.TimerPending(ev.Wait) {
		return
	}
	w := m.Timers[ev.Wait.N]
	delete(m.Timers, w.Op.N)
	switch w.Purpose {
	case switchTimer:
		m.switchTimedOut()
	case graceTimer:
		m.graceOver(w.Node)
	case fenceTimer:
		m.fence(w.Node)
	case ringTimer:
		m.stillInRing(w.Node)
	case byHandTimer:
		m.checkFenceNode(w.Node)
	case outliveTimer:
		m.outlived(w.Node)
	case unfenceTimer:
		m.unfenceAgain(w.Node)
	case settleTimer:
		m.askEndsAgain(w.Op)
	case departTimer:
		m.departAgain(w.Node)
	case doubtTimer:
		m.lookAgain(w.Node)
	case evacuateTimer:
		m.evacuationOver(w.Node)
	case failbackTimer:
		m.endProbation(w.Node)
	case evictTimer:
		m.spare(w.Node, "it is still a member after its eviction")
	case retryTimer, resumeTimer, resumedTimer, stableTimer:
		m.backoffElapsed(m.Services[w.Service], w.Purpose)
	case faultTimer, deadTimer:
		m.faultTimedOut(m.Services[w.Service])
	}
}
