package rgmanager

import (
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Lifecycle is where a node stands: whether its cmand takes part, and if not,
// what is done so that its services may be started elsewhere. It is stored once
// for each node and changed by Manager.move alone; the methods of node derive
// from it what else is asked about a node.
type Lifecycle string

// The states of a node. The diagram is in README.md.
const (
	// down: it left in good order, was fenced, or is new. It runs no managed
	// service; what is frozen, failed or disabled may have stayed there
	// (Manager.leftBehind).
	down Lifecycle = "down"
	// unknown: no quorum has accounted for it yet. It may run anything.
	unknown Lifecycle = "unknown"
	// dormant: its cmand takes part, and there is no quorum.
	dormant Lifecycle = "dormant"
	// joining: its cmand takes part, and has not said yet what it runs.
	joining Lifecycle = "joining"
	// ready: it has said that, and may be given work.
	ready Lifecycle = "ready"
	// leaving: its cmand was told to end. Its services are being stopped.
	leaving Lifecycle = "leaving"
	// released: its cmand was told that it may end.
	released Lifecycle = "released"
	// lost: its cmand is gone, and it is still in the ring. It has GraceTime to come
	// back.
	lost Lifecycle = "lost"
	// fence pending: it is to be fenced when a delay is over.
	fencePending Lifecycle = "fence pending"
	// fencing: a fence agent is under way.
	fencing Lifecycle = "fencing"
	// fence claimed: an agent has reported success, but the node is still in the
	// ring, or may still be ending its VMs.
	fenceClaimed Lifecycle = "fence claimed"
	// await ack: it is not fenced. It must join, or an administrator must say
	// that it is off (fence_ack_manual).
	awaitAck Lifecycle = "await ack"
)

// lifecycleMoves lists which states may follow each. A node that is neither a
// member nor down goes to down only when it is known to be off: a fencing was
// confirmed, an administrator said so, or clean_start trusts it.
var lifecycleMoves = map[Lifecycle][]Lifecycle{
	down:         {dormant, fencePending},
	unknown:      {dormant, down, lost, fencePending, awaitAck},
	dormant:      {joining, leaving, down, unknown},
	joining:      {ready, leaving, dormant, down, unknown},
	ready:        {leaving, dormant, down, unknown},
	leaving:      {released, down, unknown},
	released:     {leaving, down, unknown},
	lost:         {dormant, fencePending, down, unknown},
	fencePending: {fencing, awaitAck, fenceClaimed, dormant, down, unknown},
	fencing:      {fencePending, fenceClaimed, dormant, down, unknown},
	fenceClaimed: {fencePending, fencing, dormant, down, unknown},
	awaitAck:     {fencePending, fenceClaimed, dormant, down, unknown},
}

// lifecycleTimers lists the states during which a node's timer may count: it ends
// with them. Those that are not listed belong to a job, or to node.ByHand, and end
// with that.
var lifecycleTimers = map[purpose][]Lifecycle{
	graceTimer:    {lost},
	fenceTimer:    {fencePending},
	ringTimer:     {fenceClaimed},
	outliveTimer:  {fencePending, fencing, fenceClaimed, awaitAck},
	evacuateTimer: {leaving, released},
	departTimer:   {ready, leaving},
	doubtTimer:    {ready},
	failbackTimer: {ready},
	evictTimer:    {ready},
	unfenceTimer:  {joining, ready, leaving, released},
}

// takesPart reports whether the node's cmand is a member.
func (n *node) takesPart() bool {
	switch n.State {
	case dormant, joining, ready, leaving, released:
		return true
	}
	return false
}

// answers reports whether the node has said what it runs, and so can be asked
// again: also when it is leaving.
func (n *node) answers() bool { return n.State == ready || n.Probed }

// AwaitsProbe reports whether a joining member has yet to say what it runs.
func (m *Manager) AwaitsProbe() bool {
	return m.anyNode(func(n *node) bool { return n.State == joining && !n.Probed })
}

// leaves reports whether the node's cmand was told to end: it is given nothing new.
func (n *node) leaves() bool { return n.State == leaving || n.State == released }

// down reports whether the node is known to run no managed service.
func (n *node) down() bool { return n.State == down }

// victim reports whether the node must be fenced before its services may be
// started elsewhere; Victim says how far that has come.
func (n *node) victim() bool { return n.State.victim() }

// victim reports whether a node in that state must be fenced.
func (l Lifecycle) victim() bool {
	switch l {
	case fencePending, fencing, fenceClaimed, awaitAck:
		return true
	}
	return false
}

// move takes a node to another state. With the old one end its timers, a fence
// agent that is under way, and what is kept for that state alone.
//
// A move that the table does not have is made all the same, for a panic would
// end every cmand at once; Lifecycle reports it to scenarios and simulations.
func (m *Manager) move(id cluster.NodeID, to Lifecycle) {
	n := m.node(id)
	from := n.State
	if from == to {
		return
	}
	if !slices.Contains(lifecycleMoves[from], to) && m.unlisted == nil {
		m.unlisted = fmt.Errorf("%s goes from %s to %s", m.nodeName(id), from, to)
	}
	if v := n.Victim; from == fencing && v.Op != (Op{}) {
		m.do(StopFencing{Op: v.Op, On: v.By, Victim: id})
		n.Victim.Op = Op{}
	}
	maps.DeleteFunc(m.Timers, func(_ uint64, w *timer) bool {
		during := lifecycleTimers[w.Purpose]
		return w.Node == id && slices.Contains(during, from) && !slices.Contains(during, to)
	})
	switch {
	case !to.victim():
		n.Victim = victim{}
	case !from.victim():
		n.Victim = victim{Since: m.Now}
	}
	m.reprieve(id)
	n.SaidOff = to == down && !n.takesPart()
	n.Probed = n.answers() && (to == leaving || to == released)
	if n.State = to; !n.leaves() {
		n.Policy, n.Until = "", 0
	}
	n.VMsUnknown = n.VMsUnknown && n.answers()
	if !n.takesPart() {
		n.Health, n.DeviceLost = health{}, false
	}
}

// Lifecycle returns where a node stands. The error names a move that is not in
// the table, or what does not go together with the state: scenarios and
// simulations look for it after each event.
func (m *Manager) Lifecycle(id cluster.NodeID) (Lifecycle, error) {
	n := m.node(id)
	state := n.State
	if m.unlisted != nil {
		return state, m.unlisted
	}
	counts := func(p purpose) bool { return m.timerRuns(p, id) }
	for _, wrong := range []struct {
		is   bool
		what string
	}{
		{m.Quorate && (state == unknown || state == dormant), "there is a quorum"},
		{!m.Quorate && state != down && state != unknown && state != dormant && state != released, "there is no quorum"},
		{state == lost && !n.Online, "it has left the ring, and is not fenced"},
		{n.Probed && !n.leaves(), "that it was probed is kept"},
		{(n.Victim.Op != Op{}) != (state == fencing), "an agent is under way, or is not"},
		{counts(graceTimer) != (state == lost), "the grace time counts, or does not"},
		{counts(fenceTimer) != (state == fencePending), "the delay of its fencing counts, or does not"},
	} {
		if wrong.is {
			return state, fmt.Errorf("%s is %s: %s", m.nodeName(id), state, wrong.what)
		}
	}
	for p, during := range lifecycleTimers {
		if counts(p) && !slices.Contains(during, state) {
			return state, fmt.Errorf("%s is %s: the timer %q counts, which ends before", m.nodeName(id), state, p)
		}
	}
	for _, s := range m.order {
		j := s.Job
		if awaited := j != nil && j.Node == id && j.acts(); awaited && (n.down() || n.victim()) {
			return state, fmt.Errorf("%s is %s: %s waits for it: %s", m.nodeName(id), state, s.name, j)
		}
	}
	return state, nil
}
