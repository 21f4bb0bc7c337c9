package rgmanager

import (
	"cmp"
	"slices"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// nodeLost deals with a node whose cmand is gone: in good order, alone while its
// ring is intact (it has GraceTime to come back), or with the whole node.
func (m *Manager) nodeLost(id cluster.NodeID, delay time.Duration) {
	n := m.node(id)
	switch {
	case n.down():
		m.note(0, "info", "State change: %s DOWN", m.nodeName(id))
		for _, s := range m.order {
			if !unmanaged(s) { // else it may run on without its cmand
				m.clearOwner(s, id, knownDown)
			}
			if j := s.Job; j != nil && j.Node == id && (j.Phase == stopping || j.Phase == cleaning) {
				m.jobDone(s, Done{Op: j.Op, Node: id}) // there was nothing to stop, else it had not left
			}
			m.migrationResolved(s, id)
		}
	case n.Online:
		m.move(id, lost)
		m.startTimer(GraceTime, graceTimer, id)
	default:
		m.note(0, "info", "State change: %s DOWN", m.nodeName(id))
		m.scheduleFencing(id, delay, reason.New(whyNodeLost))
	}
}

// ringLost deals with nodes that have left the ring since their cmand was gone:
// those in their GraceTime must be fenced, and a fencing that an agent has reported
// is confirmed.
func (m *Manager) ringLost(delay time.Duration) {
	for _, id := range m.nodeIDs() {
		if n := m.node(id); n.State == lost && !n.Online {
			m.scheduleFencing(id, delay, reason.New(whyNodeLostAfterDaemon))
		}
	}
	for _, id := range m.nodeIDs() {
		if n := m.node(id); n.State == fenceClaimed && !n.Online {
			m.gone(id)
		}
	}
}

// graceOver has a node fenced whose cmand did not come back within GraceTime.
func (m *Manager) graceOver(id cluster.NodeID) {
	m.note(0, "info", "State change: %s DOWN", m.nodeName(id))
	m.scheduleFencing(id, m.conf.FenceDaemon.PostFailDelay, reason.New(whyDaemonLost))
}

// scheduleFencing decides that a node is to be fenced, after a delay in which it may
// still come back (cman, "Fencing semantics").
func (m *Manager) scheduleFencing(id cluster.NodeID, delay time.Duration, why reason.Reason) {
	n := m.node(id)
	if n.victim() {
		return
	}
	m.move(id, fencePending)
	n.Victim.Why = why
	m.noteNodeFailed(id)
	m.abandonNode(id)
	if slices.ContainsFunc(m.methods(id), m.fabric) {
		m.startTimer(m.outlive(), outliveTimer, id)
	}
	switch {
	case n.ByHand != nil && m.Now-n.ByHand.At < 2*m.conf.RingTimeout().Milliseconds():
		m.fencedByHand(id)
	case delay > 0:
		m.startTimer(delay, fenceTimer, id)
	default:
		m.fence(id)
	}
}

// abandonNode gives up what a node was to do that will not answer, and marks what it has
// as recoverable.
func (m *Manager) abandonNode(id cluster.NodeID) {
	for _, s := range m.order {
		if s.Job != nil && s.Job.Node == id {
			s.Job.addReason(reason.New(whyNodeDown, m.nodeName(id)))
			k := s.Job.Kind
			m.abandon(s, cluster.TargetDead)
			if k == disable || k == remove { // it must not be recovered elsewhere
				m.disown(s, cmp.Or(s.Owner, s.LastOwner), cluster.Disabled)
			}
			if k == remove { // an update may list it again
				m.reinitialize(s)
			}
		}
		if s.Owner == id && (s.Job == nil || s.Job.Kind == look) {
			m.disown(s, id, cluster.Recoverable)
		}
		if len(s.MayRun) == 0 { // cut off from us, it may have a quorum of its own and start it
			s.suspect(id)
		}
	}
}

// victim is the record of a node on its way to being fenced.
type victim struct {
	// Since is when that was decided, and Why the reason.
	Since Time
	Why   reason.Reason
	// Op is the operation of the Fence that is under way. Only used while fencing.
	Op Op
	// By is the member that carries it out, or did last.
	By cluster.NodeID
	// Method is the index of the method under way, from 0 in file order.
	Method int
	// Fabric: that method cuts the victim off from its storage and leaves its power
	// on.
	Fabric bool `json:",omitempty"`
	// Watchdog: it waits for the victim's own watchdog, which may leave its power on too.
	Watchdog bool `json:",omitempty"`
	// ByHand is the user whose fence_node has succeeded; empty: an agent's word.
	ByHand string `json:",omitempty"`
	// Attempts counts the rounds that failed: all methods, by one member.
	Attempts int
	// Error is the latest failure, and Tried are the attempts of the latest round.
	Error reason.Reason
	Tried []attempt `json:",omitempty"`
	// Told are the failures that the history has already.
	Told []string `json:",omitempty"`
}

// attempt is one run of a fence agent.
type attempt struct {
	cluster.Attempt
	// Rejected replaces Error when the manager, and not the agent, declared the failure.
	Rejected reason.Reason `json:",omitzero"`
}

func (a attempt) shown() cluster.Attempt {
	a.Error += a.Rejected.String()
	return a.Attempt
}

// delayVictims has the victims that no member has tried to fence yet wait again when
// one of them comes back, for another may follow (fencing-quorum, "fenced:
// details not in cman.md"); not for ever, as a node could that joins again and
// again.
func (m *Manager) delayVictims() {
	fail, join := m.conf.FenceDaemon.PostFailDelay, m.conf.FenceDaemon.PostJoinDelay
	for _, id := range m.nodeIDs() {
		n := m.node(id)
		if v := n.Victim; n.State == fencePending && v.Attempts == 0 && m.Now-v.Since <= (fail+join).Milliseconds() {
			m.stopTimer(fenceTimer, id)
			m.startTimer(max(fail, join), fenceTimer, id)
		}
	}
}

// acknowledged is fence_ack_manual: the administrator says that the victim is
// off.
func (m *Manager) acknowledged(ev Acknowledged) {
	n := m.node(ev.Node)
	switch {
	case !m.Quorate:
		m.do(Reply{On: ev.From, ID: ev.ID, Result: cluster.NoQuorum})
		return
	case !n.victim() && (n.takesPart() || len(m.leftBehind(ev.Node)) == 0):
		m.do(Reply{On: ev.From, ID: ev.ID, Result: cluster.InvalidOperation,
			Problem: "node " + m.nodeName(ev.Node) + " is not waiting to be fenced"})
		return
	}
	if ev.Incarnation != n.Incarnation { // it came back after that was said, and is lost once more
		m.do(Reply{On: ev.From, ID: ev.ID, Result: cluster.InvalidOperation, Problem: "node " + m.nodeName(ev.Node) + " has rejoined the cluster in the meantime"})
		return
	}
	m.note(0, "notice", "fence %s overridden by administrator intervention", m.nodeName(ev.Node))
	e := cluster.Entry{What: "fence", By: ev.By, To: ev.Node, Reason: "overridden"}
	if v := n.Victim; n.victim() {
		e.Began, e.Reason = v.Since, "overridden: "+v.Why.String()
	}
	m.record(e)
	m.do(Reply{On: ev.From, ID: ev.ID, Result: cluster.Success})
	m.leavePowerAlone(ev.Node)
	m.confirmDown(ev.Node)
}

// leftBehind lists the services that a node may run, also those that were frozen when
// cluster.conf lost them. Others that it does not list are an administrator's own.
func (m *Manager) leftBehind(id cluster.NodeID) []string {
	names := m.mayRunOn(id)
	for name, o := range m.Orphans {
		if o.Frozen && o.MayRun.Has(id) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// mayRunOn lists the services of cluster.conf that a node may run, in no order.
func (m *Manager) mayRunOn(id cluster.NodeID) []string {
	var names []string
	for name, s := range m.Services {
		if s.MayRun.Has(id) {
			names = append(names, name)
		}
	}
	return names
}

// confirmDown takes over what a node ran that is known to be off now.
func (m *Manager) confirmDown(id cluster.NodeID) {
	if m.node(id).State == lost { // acknowledged before it was to be fenced
		m.abandonNode(id)
	}
	m.move(id, down)
	m.node(id).Shared = sharedStorage{}
	m.forgetByHand(id)
	for _, s := range m.order {
		m.recoverFailed(s, id)
		m.clearOwner(s, id, knownDown)
		m.migrationResolved(s, id)
	}
	for name := range m.Orphans {
		m.ruleOutOrphan(name, id, knownDown)
	}
	m.evaluate()
	for _, s := range m.order {
		if s.migratory() { // it may have been on its way there from a node that is drained
			m.evacuate(s)
		}
	}
}

// clearOwner marks a service as stopped if a node had it that is known to run it
// no more; a failed or disabled one stays so.
func (m *Manager) clearOwner(s *service, id cluster.NodeID, why evidence) {
	m.ruleOut(s, id, why)
	s.DuplicateOn = s.DuplicateOn.Without(id)
	if s.Job != nil {
		s.Job.RunningOn = s.Job.RunningOn.Without(id) // it had answered before
	}
	if s.Job == nil && (s.Owner == id || s.State == cluster.Recoverable && s.LastOwner == id) {
		m.disown(s, id, cluster.Stopped)
	}
}
