package rgmanager

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// The steps of a turn are derived from the state after each event. Three rules keep a rolling reboot safe:
//
//	Only the first unfinished turn acts, and it ends only when its node is back with another boot ID.
//	A node is told to reboot only when that step is durable, and Manager.obstacles finds nothing at that moment.
//	A task is sent again to each new cmand of the node, so the node makes every task idempotent.

var (
	whyRebootLostQuorum = reason.Define("reboot-lost-quorum", "the cluster lost quorum")
	whyRebootUnlisted   = reason.Define("reboot-unlisted", "the node was removed from cluster.conf")
	whyRebootAbsent     = reason.Define("reboot-absent", "the node is not a member")
	whyRebootFailedNode = reason.Define("reboot-failed-node", "the node has failed")
	whyRebootUnplanned  = reason.Define("reboot-unplanned", "the node has rebooted without being told to")
	whyRebootUnstored   = reason.Define("reboot-unstored", "too few nodes have stored the plan")
	whyRebootStillUp    = reason.Define("reboot-still-up", "the node is still up")
	whyRebootNotBack    = reason.Define("reboot-not-back", "the node is still down")
	whyRebootNoDevice   = reason.Define("reboot-no-device", "the quorum device does not vote for the node")
	whyRebootNoLibvirt  = reason.Define("reboot-no-libvirt", "libvirtd does not respond")
	whyRebootNoAnswer   = reason.Define("reboot-no-answer", "the node has not finished the step")
	whyRebootTimeout    = reason.Define("reboot-timeout", "{0} after {1}")
	whyRebootStops      = reason.Define("reboot-stops", "it cannot leave {0}, which is being rebooted")
	whyRebootNotNeeded  = reason.Define("reboot-not-needed", "the node needs no reboot")
	whyRebootAbandoned  = reason.Define("reboot-abandoned", "cancelled before the reboot")
	whyStaysAway        = reason.Define("reboot-stays-away", "{0} cannot return, and stays on {1}: {2}")
)

const (
	// obstacleTime is how long a turn waits for an obstacle that normally ends by itself. It outlasts a restart
	// of cmand.
	obstacleTime = RestartTime + time.Minute
	// reportTime is added to the timeout of a task, so that the node can report the cause itself.
	reportTime = 10 * time.Second
)

// RebootTask tells a node to do its part of a step: RebootChecking, RebootUpgrading, RebootRebooting or
// RebootVerifying. The node answers with RebootTaskDone.
type RebootTask struct {
	Op      Op
	On      cluster.NodeID
	Step    cluster.RebootStep
	Options cluster.RebootOptions
	Run     int64 // the node runs its hooks once for each value, and otherwise repeats their result
}

// Node returns the node whose turn it is.
func (a RebootTask) Node() cluster.NodeID            { return a.On }
func (a RebootTask) withIncarnation(i uint64) Action { a.Op.Incarnation = i; return a }

func (a RebootTask) String() string {
	what := map[cluster.RebootStep]string{cluster.RebootChecking: "check for the reboot", cluster.RebootUpgrading: "run the upgrade hooks",
		cluster.RebootRebooting: "reboot the host", cluster.RebootVerifying: "verify the storage"}[a.Step]
	return fmt.Sprintf("%s on %d", what, a.On)
}

// Needless reports whether the check skips a node with these facts.
func (a RebootTask) Needless(facts cluster.RebootFacts) bool {
	return a.Options.IfNeeded && len(facts.Reasons) == 0 && facts.Problem == ""
}

// RebootTaskDone reports the result of a RebootTask.
type RebootTaskDone struct {
	Op       Op
	Error    string `json:",omitempty"`
	Needless bool   `json:",omitempty"` // the check has found that the node needs no reboot
}

func (RebootTaskDone) kind() string     { return "reboot task" }
func (e RebootTaskDone) String() string { return "reboot task ended" + failure(e.Error) }
func (e RebootTaskDone) op() Op         { return e.Op }
func (e RebootTaskDone) bare() Event    { e.Op.Incarnation = 0; return e }

// stepProgress is the part of the current step that is not stored. A new quorum begins the step again.
type stepProgress struct {
	// Op is the latest RebootTask, and Incarnation the cmand that got it.
	Op          Op     `json:",omitzero"`
	Incarnation uint64 `json:",omitempty"`
	Done        bool   `json:",omitempty"` // that task has succeeded
	// Revision is the first revision of the Intent that contains the step.
	Revision Revision      `json:",omitzero"`
	Waiting  reason.Reason `json:",omitzero"`
	// QuorumLost is set from a loss of quorum until the next one forms, unless a newer Intent replaces the plan.
	QuorumLost bool `json:",omitempty"`
}

func (m *Manager) resetStep() {
	m.RollingStep = stepProgress{}
	m.stopTimer(rollingTimer, 0)
}

func (m *Manager) enterStep(t *turn, step cluster.RebootStep) {
	t.Step = step
	m.resetStep()
	m.intentChanged()
	m.note(0, "notice", "rolling reboot: %s: %s", m.nodeName(t.Node), step.Describe())
}

func (m *Manager) endTurn(t *turn, last cluster.RebootStep, why reason.Reason) {
	entry := cluster.Entry{What: cluster.EntryReboot, By: t.By, To: t.Node}
	switch last {
	case cluster.RebootSkipped:
		entry.What = cluster.EntryRebootSkipped
	case cluster.RebootDropped:
		entry.What = cluster.EntryRebootCancelled
	}
	m.addTurnHistory(t, entry, why)
	*t = turn{Node: t.Node, By: t.By}
	m.enterStep(t, last)
}

func (m *Manager) failTurn(t *turn, why reason.Reason) {
	m.Rolling.Failure = why
	m.resetStep()
	m.intentChanged()
	m.note(0, "err", "the rolling reboot is stopped: %s", m.rebootIncident())
	m.addTurnHistory(t, cluster.Entry{What: cluster.EntryReboot, By: t.By, To: t.Node, Result: cluster.Failure}, reason.Literal(m.rebootIncident()))
}

func (m *Manager) addTurnHistory(t *turn, e cluster.Entry, why reason.Reason) {
	if t.Began != 0 {
		e.Began = t.Began - m.Shift
	}
	m.addHistory(e, why)
}

// stepTime returns the timeout of a turn's step, or 0 if the step consists of jobs, which have their own.
func (t *turn) stepTime() time.Duration {
	switch t.Step {
	case cluster.RebootChecking:
		return obstacleTime
	case cluster.RebootUpgrading:
		return t.Options.HookTime() + obstacleTime
	case cluster.RebootPreparing:
		return max(obstacleTime, t.Options.BootTime())
	case cluster.RebootRebooting:
		return t.Options.BootTime()
	case cluster.RebootVerifying:
		return t.Options.BootTime() + reportTime
	}
	return 0
}

func (m *Manager) stepTimedOut() {
	if t := m.Rolling.active(); t != nil && m.Quorate {
		why := m.RollingStep.Waiting
		if why.IsZero() {
			why = reason.New(whyRebootNoAnswer)
		}
		m.failTurn(t, reason.New(whyRebootTimeout, why, t.stepTime()))
	}
}

// advanceRolling continues the current turn, and reports whether that may have made other work due.
func (m *Manager) advanceRolling() bool {
	t := m.Rolling.active()
	if t == nil || !m.Quorate || m.planHeld {
		return false
	}
	if m.RollingStep.Revision == (Revision{}) {
		m.RollingStep.Revision = m.Revision
	}
	if why := m.nodeFailure(t); !why.IsZero() {
		m.failTurn(t, why)
		return false
	}
	if resource := m.awaitedMirror(t); resource != "" {
		m.stopTimer(rollingTimer, 0)
		m.RollingStep.Waiting = reason.New(whyMirrorSyncs, resource)
		return false
	}
	step, hadDrain := t.Step, m.node(t.Node).Drain != nil
	m.RollingStep.Waiting = m.advanceTurn(t)
	if t.Step != step || m.Rolling.stopped() || !hadDrain && m.node(t.Node).Drain != nil {
		return true
	}
	if limit := t.stepTime(); limit > 0 && !m.timerRuns(rollingTimer, 0) {
		m.startTimer(limit, rollingTimer, 0)
	}
	return false
}

// nodeFailure returns what has happened to a turn's node that the step does not expect, or the zero Reason. A hook
// may stop cmand for a while. A node may be fenced during its reboot, because only its return counts.
func (m *Manager) nodeFailure(t *turn) reason.Reason {
	n := m.node(t.Node)
	mayBeAway := t.Step == cluster.RebootUpgrading || t.Step == cluster.RebootVerifying
	switch {
	case m.conf.NodeByID(t.Node) == nil:
		return reason.New(whyRebootUnlisted)
	case t.Step == cluster.RebootRebooting:
	case n.victim():
		return reason.New(whyRebootFailedNode)
	case n.down() && !mayBeAway:
		return reason.New(whyRebootAbsent)
	case t.empties() && n.isMember() && n.BootID != t.BootID:
		return reason.New(whyRebootUnplanned)
	}
	return reason.Reason{}
}

// advanceTurn does what is due in a turn's step, and returns what the step waits for.
func (m *Manager) advanceTurn(t *turn) (waiting reason.Reason) {
	n := m.node(t.Node)
	switch t.Step {
	case cluster.RebootQueued:
		t.Began = m.Shown(m.Now)
		m.enterStep(t, cluster.RebootChecking)
	case cluster.RebootChecking:
		return m.advanceCheck(t)
	case cluster.RebootDraining:
		if n.Drain == nil || !n.Drained {
			t.Undrain = t.Undrain || !n.Drained
			m.pursue(Request{By: t.By, Verb: cluster.Drain, Target: t.Node})
		}
		if i := slices.IndexFunc(m.order, m.delaysDrain); i >= 0 && m.order[i].Owner == t.Node {
			waiting = reason.New(whyDetail, m.order[i].name, reason.New(whyBusy, m.order[i].Busy))
		}
	case cluster.RebootUpgrading:
		switch {
		case !m.RollingStep.Done:
			return m.assign(t)
		case t.Abandoned:
			m.enterStep(t, cluster.RebootReturning)
		default:
			m.enterStep(t, cluster.RebootPreparing)
		}
	case cluster.RebootPreparing:
		return m.advancePreparation(t)
	case cluster.RebootRebooting:
		return m.advanceReboot(t)
	case cluster.RebootVerifying:
		waiting = m.assign(t)
		if unfit := m.unfitAfterReboot(t); n.isMember() && !unfit.IsZero() { // it also explains a node that keeps joining
			waiting = unfit
		}
		if m.RollingStep.Done && waiting.IsZero() {
			m.enterStep(t, cluster.RebootReturning)
		}
	case cluster.RebootReturning:
		if n.Drained && !t.Undrain { // an administrator wants the node drained
			m.finishTurn(t, reason.Reason{})
		} else if n.ManagerStopped {
			n.Drained = false
			m.intentChanged()
			m.finishTurn(t, reason.New(whyManagerStoppedOn, m.nodeName(t.Node)))
		} else if n.Drain == nil || n.Drained {
			m.pursue(Request{By: t.By, Verb: cluster.Undrain, Target: t.Node})
		}
	}
	return waiting
}

// assign sends the step's task to the node's cmand, unless that cmand has got it. It returns why it cannot.
func (m *Manager) assign(t *turn) (waiting reason.Reason) {
	n, p := m.node(t.Node), &m.RollingStep
	switch {
	case n.State != ready || n.Restarting:
		if state := n.unsettled(); state != "" {
			return reason.New(whyUnsettled, m.nodeName(t.Node), state)
		}
		return reason.New(whyRebootAbsent)
	case p.Incarnation != n.Incarnation:
		p.Op, p.Incarnation, p.Done = m.nextOp(), n.Incarnation, false
		m.do(RebootTask{Op: p.Op, On: t.Node, Step: t.Step, Options: t.Options, Run: t.Run})
	}
	return reason.Reason{}
}

func (m *Manager) rebootTaskDone(ev RebootTaskDone) {
	t := m.Rolling.active()
	switch {
	case t == nil || !m.Quorate || ev.Op != m.RollingStep.Op:
	case t.Step == cluster.RebootRebooting && m.node(t.Node).leaves():
		// The shutdown may have killed the command that began it.
	case ev.Error != "":
		m.failTurn(t, reason.Literal(reason.Shorten(ev.Error)))
	case ev.Needless && t.Options.IfNeeded:
		m.endTurn(t, cluster.RebootSkipped, reason.New(whyRebootNotNeeded))
	case ev.Needless: // a later request wants the reboot in any case, so the check must be completed
		m.resetStep()
	default:
		m.RollingStep.Done = true
	}
}

// advanceCheck has the node run Manager.CheckReboot once the cluster has settled, and then begins the drain.
func (m *Manager) advanceCheck(t *turn) (waiting reason.Reason) {
	if list := m.clusterObstacles(t.Node); len(list) > 0 && len(list.lasting()) == 0 {
		return list.joined()
	}
	if waiting = m.assign(t); !waiting.IsZero() || !m.RollingStep.Done {
		return waiting
	}
	n := m.node(t.Node)
	if t.untouched() {
		t.NoDevice = n.DeviceLost
		for _, p := range n.Health.Problems {
			t.Unmet = append(slices.Clip(t.Unmet), p.Need)
		}
	}
	t.BootID, t.Services = n.BootID, nil
	for _, s := range m.order {
		if s.Owner == t.Node || s.Home == t.Node {
			t.Services = append(t.Services, s.name)
		}
	}
	m.noteAiling(t)
	for _, risk := range m.rebootRisks(t.Node) {
		m.note(0, "notice", "rolling reboot: %s", risk)
	}
	t.Undrain = t.Undrain || !n.Drained
	m.enterStep(t, cluster.RebootDraining)
	return reason.Reason{}
}

// CheckReboot returns the result of a task with the step RebootChecking. It simulates a drain, so call it on a copy
// of the manager, outside the event loop. `predictFailure` is as in Manager.Try.
func (m *Manager) CheckReboot(a RebootTask, facts cluster.RebootFacts, predictFailure func(Action) string) RebootTaskDone {
	ev := RebootTaskDone{Op: a.Op}
	switch {
	case a.Needless(facts):
		ev.Needless = true
	case len(facts.LastCopies) > 0:
		ev.Error = facts.LastCopies[0]
	default:
		ev.Error = cmp.Or(facts.Problem, m.SimulateDrain(a.On, a.Options, predictFailure))
	}
	return ev
}

// drainEnded continues the turn that waits for the drain or undrain of a node.
func (m *Manager) drainEnded(id cluster.NodeID) {
	t, drained := m.Rolling.active(), m.node(id).Drained
	switch {
	case t == nil || m.planHeld || t.Node != id || !m.nodeFailure(t).IsZero():
	case t.Step == cluster.RebootDraining && drained:
		list := m.obstacles(id).despite(t.Options).lasting()
		if m.forecasting {
			m.forecastObstacles, m.Rolling = list, nil
		} else if len(list) > 0 {
			m.failTurn(t, list.joined())
		} else {
			m.enterStep(t, cluster.RebootUpgrading)
		}
	case t.Step == cluster.RebootReturning && !drained:
		if failed, stayed := m.notReturned(t); len(failed) > 0 {
			m.failTurn(t, failed.joined())
		} else {
			m.finishTurn(t, stayed.joined())
		}
	}
}

// notReturned lists the services that a turn has not brought back. Those in `failed` do not run. Those in `stayed`
// run on another node, because their move back has failed. A VM that could not migrate away need not migrate back.
func (m *Manager) notReturned(t *turn) (failed, stayed obstacles) {
	for _, s := range m.order {
		why, noted := m.node(t.Node).Drain.Failed[s.name]
		switch stopped := slices.Contains(t.Stopped, s.name); {
		case stopped && s.Owner == 0 && s.Job == nil && s.SlotWait == nil && m.shouldRun(s):
			failed = append(failed, obstacle{why: reason.New(whyDetail, s.name, m.downCause(s))})
		case stopped || !noted || s.Owner == t.Node || s.Home == t.Node || why.Code == whyHomeIneligible:
		case s.State == cluster.Started:
			stayed = append(stayed, obstacle{why: reason.New(whyStaysAway, s.name, m.nodeName(s.Owner), why)})
		default:
			failed = append(failed, obstacle{why: reason.New(whyDetail, s.name, why)})
		}
	}
	return failed, stayed
}

// finishTurn ends a turn whose node is back. `warning` may be zero.
func (m *Manager) finishTurn(t *turn, warning reason.Reason) {
	if !warning.IsZero() {
		m.note(0, "warning", "rolling reboot: %s", warning)
	}
	if t.Abandoned {
		m.endTurn(t, cluster.RebootDropped, reason.New(whyRebootAbandoned))
	} else {
		m.endTurn(t, cluster.RebootDone, warning)
	}
	t.Warning = warning
}

// advancePreparation stops the VMs that the options give up, and waits until the node may go.
func (m *Manager) advancePreparation(t *turn) (waiting reason.Reason) {
	list := m.obstacles(t.Node).despite(t.Options)
	if len(list.lasting()) > 0 {
		m.failTurn(t, list.lasting().joined())
		return reason.Reason{}
	}
	if len(list) > 0 {
		return list.joined()
	}
	for _, s := range m.nextToStop(t.Node) {
		t.Stopped, s.Home = append(slices.Clip(t.Stopped), s.name), 0
		m.intentChanged()
		m.begin(s, &job{Kind: leave, Origin: t.Node, Why: reason.New(whyRebootStops, m.nodeName(t.Node))})
	}
	if list = m.obstacles(t.Node).despite(t.Options); len(list) == 0 {
		m.enterStep(t, cluster.RebootRebooting)
	}
	return list.joined()
}

// nextToStop returns the guests that a reboot shuts down now. One that another of them needs or precedes waits for that.
func (m *Manager) nextToStop(id cluster.NodeID) []*service {
	guests := filter(m.ranked, func(s *service) bool { return s.hasGuest() && m.stoppableOn(s, id) })
	unneeded := filter(guests, func(s *service) bool {
		return !slices.ContainsFunc(guests, func(o *service) bool { return o.conf.Depend == s.name || slices.Contains(s.successors, o) })
	})
	if circular := len(unneeded) == 0; circular {
		return guests
	}
	return unneeded
}

// advanceReboot orders the reboot, and waits until the node has joined with another boot ID.
func (m *Manager) advanceReboot(t *turn) (waiting reason.Reason) {
	n := m.node(t.Node)
	switch {
	case !n.isMember():
		return reason.New(whyRebootNotBack)
	case n.BootID != t.BootID:
		m.enterStep(t, cluster.RebootVerifying)
		return reason.Reason{}
	case n.leaves() || m.RollingStep.Incarnation == n.Incarnation:
		return reason.New(whyRebootStillUp)
	case !m.Durable(m.RollingStep.Revision):
		return reason.New(whyRebootUnstored)
	}
	list := m.obstacles(t.Node).despite(t.Options)
	switch {
	case len(list.lasting()) > 0:
		m.failTurn(t, list.lasting().joined())
		return reason.Reason{}
	case len(list) > 0:
		return list.joined()
	}
	m.assign(t)
	return reason.New(whyRebootStillUp)
}

// awaitsDurability reports whether a reboot waits for the members to store the plan.
func (m *Manager) awaitsDurability() bool { return m.RollingStep.Waiting.Code == whyRebootUnstored }

// unfitAfterReboot returns why a node that has rebooted is not as fit as before, or the zero Reason.
func (m *Manager) unfitAfterReboot(t *turn) reason.Reason {
	n := m.node(t.Node)
	switch {
	case n.VMsUnknown:
		return reason.New(whyRebootNoLibvirt)
	case m.excluded(t.Node):
		return reason.Combine(whyDetail, reason.New(whyNotUnfenced), n.Problem)
	case n.storageBlocks():
		return reason.Combine(whyDetail, reason.New(whyStorageNotReady), reason.Literal(n.Shared.Report.Reason))
	case n.DeviceUnreported || n.DeviceLost && !t.NoDevice:
		return reason.New(whyRebootNoDevice)
	}
	for _, p := range n.Health.Problems {
		if p.Severity.Replicated() && !slices.Contains(t.Unmet, p.Need) {
			return reason.Literal(p.Text)
		}
	}
	return reason.Reason{}
}
