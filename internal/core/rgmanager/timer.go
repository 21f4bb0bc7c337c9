package rgmanager

import (
	"maps"
	"time"

	"fangnetz/internal/model/cluster"
)

// The manager has no clock, so it starts a timer by issuing a Wait action. The expiry is multicast as an
// Elapsed event, which all replicas apply at the same position in the event order. One member runs the timer
// for the whole cluster.

// timer is a running Wait.
type timer struct {
	Op Op
	// On is the member that runs the timer. If it leaves, another member restarts the timer, so a timer may
	// last longer than For but never shorter.
	On      cluster.NodeID
	For     time.Duration
	Purpose purpose
	// Node is the node that the timer concerns.
	Node cluster.NodeID
	// Service is set instead of Node for a timer that Manager.supervise manages.
	Service string `json:",omitempty"`
	// Until is set for a timer that another member continues instead of restarting it.
	Until Time `json:",omitempty"`
	// Due is when the timer is expected to expire, for the status.
	Due Time `json:",omitempty"`
}

func (w *timer) remaining(now Time) time.Duration {
	if w.Until == 0 {
		return w.For
	}
	return min(w.For, time.Duration(max(0, w.Until-now))*time.Millisecond)
}

func (w *timer) wait(now Time) Wait {
	kind := backoffKinds[w.Purpose]
	if w.Purpose == inquiryTimer || w.Purpose == powerTimer || w.Purpose == absentTimer { // an endless retry, like that of a start
		kind = UntilAttempt
	}
	return Wait{ID: w.Op, On: w.On, For: w.remaining(now), Backoff: kind, ReadyTimeout: w.Purpose == readyTimer}
}

// purpose identifies what a timer is for. In the comments below, "the node" is timer.Node.
type purpose string

const (
	graceTimer       purpose = "grace"    // GraceTime, in which the node's cmand may rejoin
	fenceTimer       purpose = "fence"    // pause before fencing the node, or before retrying its fence methods
	inquiryTimer     purpose = "inquiry"  // pause before the members ask about the node again
	powerTimer       purpose = "power"    // the same, while fence_watchdog waits
	absentTimer      purpose = "absent"   // the same, while an added VM waits for the node
	ringTimer        purpose = "ring"     // deadline to leave the membership after an agent reported success
	outliveTimer     purpose = "outlive"  // time that a node needs to kill its VMs, if fencing may have left it on
	absenceTimer     purpose = "absence"  // Timeouts.Absence, counted from the loss of the node
	outageTimer      purpose = "outage"   // time for which a fenced node keeps its entry in OutageLimits
	unfenceTimer     purpose = "unfence"  // pause before the node retries unfencing
	departTimer      purpose = "depart"   // pause before a leaving node is asked again which services it runs
	doubtTimer       purpose = "doubt"    // pause before the node is asked again about unknown service states
	evacuateTimer    purpose = "evacuate" // deadline to migrate the VMs off a host that is shutting down
	loginTimer       purpose = "login"    // loginPause
	connectTimer     purpose = "connect"  // connectTime
	manualFenceTimer purpose = "byhand"   // like ringTimer, but after fence_node; owned by node.ManualFence
	switchTimer      purpose = "switch"   // deadline to confirm a maintenance mode change; owned by state.Switch
	briefTimer       purpose = "brief"    // briefTime
	settleTimer      purpose = "settle"   // pause between queries after a failed migration; owned by the job
	failbackTimer    purpose = "failback" // failback_delay
	evictTimer       purpose = "evict"    // deadline to leave the membership after a fault_fencing eviction
	drainTimer       purpose = "drain"    // joinTime; owned by node.Drain
	rollingTimer     purpose = "rolling"  // deadline of the current step of a rolling reboot

	busyDrainTimer purpose = "busy drain" // busy_timeout; owned by node.Drain
	busyLeaveTimer purpose = "busy leave" // how long a leaving node waits for busy VMs

	readyTimer      purpose = "ready"       // ready_timeout; owned by service.Turn
	readyDelayTimer purpose = "ready delay" // ready_delay; owned by service.Boot

	retryTimer   purpose = "retry"   // the pause before a stopped service is started again
	resumeTimer  purpose = "resume"  // the pause before a paused VM is resumed
	resumedTimer purpose = "resumed" // resumeTime, after which a working VM's count of resumes is reset
	stableTimer  purpose = "stable"  // stableTime, after which a VM's earlier failures are forgotten
	faultTimer   purpose = "fault"   // fault_timeout
	storageTimer purpose = "storage" // fault_timeout while the owner has a storage fault
	deadTimer    purpose = "dead"    // deadline for libvirtd to confirm that a QEMU process has exited
	overdueTimer purpose = "overdue" // overdueTime
)

// GraceTime is how long a node's cmand may be absent, while its corosync is still in the membership, before
// the node is fenced.
const GraceTime = 15 * time.Second

// startTimer starts a timer on the member with the lowest node ID and returns the timer's ID.
func (m *Manager) startTimer(d time.Duration, p purpose, id cluster.NodeID) Op {
	return m.addTimer(&timer{For: d, Purpose: p, Node: id})
}

// startDeadline starts a timer for a service that the loss of a member does not extend.
func (m *Manager) startDeadline(s *service, p purpose, d time.Duration) Op {
	return m.addTimer(&timer{For: d, Purpose: p, Service: s.name, Until: m.Now + d.Milliseconds()})
}

func (m *Manager) addTimer(w *timer) Op {
	w.Op, w.On = m.nextOp(), m.lowestMember()
	m.Timers[w.Op.N] = w
	m.runTimer(w)
	return w.Op
}

// runTimer has the member w.On run a timer.
func (m *Manager) runTimer(w *timer) {
	w.Due = m.Now + w.remaining(m.Now).Milliseconds()
	m.do(w.wait(m.Now))
}

// keepTimer ensures that *op is a running timer of the service with purpose p. An empty p cancels the
// timer. A timer that already has that purpose is not restarted.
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

// cancelTimers cancels the timers of a service.
func (m *Manager) cancelTimers(s *service) {
	m.keepTimer(s, &s.Backoff.Timer, "", 0)
	m.keepTimer(s, &s.FaultTimer, "", 0)
	m.keepTimer(s, &s.Turn.Timer, "", 0)
	m.endBoot(s)
}

// timerRuns reports whether a timer with purpose p is running for a node.
func (m *Manager) timerRuns(p purpose, id cluster.NodeID) bool {
	for _, w := range m.Timers {
		if w.Purpose == p && w.Node == id {
			return true
		}
	}
	return false
}

// stopTimer cancels a node's timers with purpose p.
func (m *Manager) stopTimer(p purpose, id cluster.NodeID) {
	maps.DeleteFunc(m.Timers, func(_ uint64, w *timer) bool { return w.Purpose == p && w.Node == id })
}

// elapsed handles the expiry of a timer. It ignores a timer that was cancelled in the meantime.
func (m *Manager) elapsed(ev Elapsed) {
	if !m.TimerPending(ev.Wait) {
		return
	}
	w := m.Timers[ev.Wait.N]
	delete(m.Timers, w.Op.N)
	switch w.Purpose {
	case switchTimer:
		m.switchTimedOut()
	case briefTimer:
		m.briefModeOver()
	case rollingTimer:
		m.stepTimedOut()
	case drainTimer:
		if d := m.node(w.Node).Drain; d != nil {
			d.Overdue = true
		}
	case busyDrainTimer:
		if d := m.node(w.Node).Drain; d != nil {
			d.BusyOver = true
		}
	case busyLeaveTimer:
		m.node(w.Node).BusyOver = true
	case graceTimer:
		m.graceOver(w.Node)
	case fenceTimer:
		m.fence(w.Node)
	case inquiryTimer:
		m.inquire(w.Node)
	case powerTimer:
		m.askPower(w.Node)
	case absentTimer:
		m.askAbsentNodes()
	case ringTimer:
		m.stillInRing(w.Node)
	case manualFenceTimer:
		m.checkFenceNode(w.Node)
	case outliveTimer:
		m.outlived(w.Node)
	case outageTimer:
		m.endOutageLimit(w.Node)
	case unfenceTimer:
		m.unfenceAgain(w.Node)
	case settleTimer:
		m.askEndsAgain(w.Op)
	case departTimer:
		m.departAgain(w.Node)
	case doubtTimer:
		m.retryLocate(w.Node)
	case evacuateTimer:
		m.evacuationOver(w.Node)
	case connectTimer: // Manager.depart follows every event
	case loginTimer:
		m.loginPauseOver(w.Node)
	case failbackTimer:
		m.endProbation(w.Node)
	case evictTimer:
		m.spare(w.Node, "it is still a member after its eviction")
	case readyTimer:
		m.turnOver(m.Services[w.Service])
	case readyDelayTimer:
		m.becomeReady(m.Services[w.Service])
	case retryTimer, resumeTimer, resumedTimer, stableTimer:
		m.backoffElapsed(m.Services[w.Service], w.Purpose)
	case faultTimer, storageTimer, deadTimer, overdueTimer:
		m.faultTimedOut(m.Services[w.Service])
	}
}
