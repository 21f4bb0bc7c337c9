package rgmanager

import (
	"fmt"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// kind is what a job is for.
type kind string

const (
	start          kind = "start"            // no request: the manager decided
	enable         kind = "enable"           // clusvcadm -e
	enableByDomain kind = "enable by domain" // clusvcadm -e -F
	relocate       kind = "relocate"         // clusvcadm -r, failback, drain
	restart        kind = "restart"          // clusvcadm -R
	migrate        kind = "migrate"          // clusvcadm -M, failback, drain
	stop           kind = "stop"             // clusvcadm -s, or what it depends on has stopped
	disable        kind = "disable"          // clusvcadm -d
	recovery       kind = "recover"          // its status check failed
	convalesce     kind = "convalesce"       // clusvcadm -c
	leave          kind = "leave"            // its node is leaving
	remove         kind = "remove"           // it is not in cluster.conf any more
	look           kind = "look"             // it was seen where it is not expected
)

// phase is what a job is waiting for. A start is finding and then starting; a relocation
// is stopping before that. A migration is migrating, and settling if its end is in doubt.
type phase string

const (
	queued    phase = "queued"    // a slot; the phase Then follows
	finding   phase = "finding"   // every ready node to say whether it runs the service
	settling  phase = "settling"  // the same, of both ends of a migration
	starting  phase = "starting"  // Start
	cleaning  phase = "cleaning"  // Stop, after a Start that failed
	stopping  phase = "stopping"  // Stop
	migrating phase = "migrating" // Migrate

	convalescing phase = "convalescing" // Convalesce
)

// job is what is being done with one service. A service has one at a time.
type job struct {
	Kind kind
	// Request gets the answer; nil: no request has led to this job.
	Request *Request `json:",omitempty"`
	// Origin is the node that the job begins with: where it starts or stops the
	// service, or moves it from. It is also the last resort of a relocation.
	Origin cluster.NodeID
	// Target is the node that was asked for; 0: any.
	Target cluster.NodeID
	// Tried are the nodes where it failed.
	Tried cluster.NodeIDs
	// Relocating: Origin could not start it, and others are tried in turn. In a disable:
	// it was failed.
	Relocating bool
	// LastResort: others could not either, and Origin is tried once more.
	LastResort bool
	// Joined are nodes that came up since it began. A move to them, or a start there, is
	// considered when it has ended.
	Joined cluster.NodeIDs
	// Drain is the node that is being drained or shut down, or filled again; 0: none.
	Drain cluster.NodeID `json:",omitempty"`
	// Retry: an earlier start has failed, so this one is reported only if it succeeds.
	Retry bool `json:",omitempty"`
	// Remedy: fault_timeout has caused the job.
	Remedy bool `json:",omitempty"`

	Began Time
	// From is the owner when it began.
	From cluster.NodeID
	// Why are its reasons, for the history.
	Why reason.Reason
	// Fault is what went wrong last.
	Fault reason.Reason `json:",omitzero"`

	// Phase is what it waits for; Then follows when that is a slot.
	Phase phase
	Then  phase `json:",omitempty"`
	// Op is the operation of the phase.
	Op Op
	// Node is where the phase happens, or will.
	Node cluster.NodeID

	// Awaiting are the nodes that were asked and have not answered; RunningOn those
	// that run it; Unknown those that could not tell. Only used while finding and
	// settling.
	Awaiting, RunningOn, Unknown cluster.NodeIDs
	// Rounds is how often both ends of a migration were asked. Only used while
	// settling.
	Rounds int
	// Suspect: Node may have run it before the Start, and could not tell. Only used
	// while starting.
	Suspect bool `json:",omitempty"`
	// AlreadyReported: the alarm was raised before. Only used to look for it.
	AlreadyReported bool `json:",omitempty"`
}

// starts reports whether the job is to start its service, wherever that runs
// now; a migration does not.
func (j *job) starts() bool {
	switch j.Kind {
	case start, enable, enableByDomain, relocate, restart:
		return true
	}
	return false
}

// acts reports whether Node was told to do something, and has not answered.
func (j *job) acts() bool {
	switch j.Phase {
	case starting, cleaning, stopping, migrating, convalescing:
		return true
	}
	return false
}

// addReason appends to the reasons that the history shows for a job.
func (j *job) addReason(r reason.Reason) {
	j.Why = reason.Combine(reason.And, j.Why, r)
	j.Why.Text = reason.Shorten(j.Why.Text)
}

// begin starts a job on a service that has none. It does not end it: what ends at
// once does so later in the step.
func (m *Manager) begin(s *service, j *job) {
	if m.placed != nil { // counted in this step already
		placed := m.placed
		placed[s.location()]--
		defer func() { placed[s.location()]++ }()
	}
	m.wake(s)
	s.Job, s.SlotWait = j, nil
	defer m.book(s)
	if j.Kind != look {
		m.setUnmanagedOn(s, 0)
		s.AwaitsRoom = nil
	}
	j.Began, j.From = m.Now, s.Owner
	m.countJob(s, j)
	switch j.Kind {
	case look:
		m.locate(s, finding, m.answering())
	case start, enable:
		if j.Relocating {
			m.laterFor(s, m.tryNextNode)
			return
		}
		m.startOn(s, j.Origin)
	case enableByDomain:
		m.laterFor(s, m.tryNextNode)
	case relocate:
		if s.Owner == 0 {
			m.transition(s, cluster.Stopped)
			m.laterFor(s, m.tryNextNode)
			return
		}
		m.stopOn(s, s.Owner, cluster.Stopping)
	case restart:
		if s.Owner == 0 {
			m.startOn(s, j.Origin)
			return
		}
		m.stopOn(s, s.Owner, cluster.Stopping)
	case recovery:
		m.stopOn(s, s.Owner, cluster.Recoverable)
	case stop, disable, leave, remove:
		m.stopOn(s, j.Origin, cluster.Stopping)
	case migrate:
		m.migrateOn(s)
	case convalesce:
		m.convalesceOn(s)
	}
}

// opOf numbers the job's next operation.
func (m *Manager) opOf(s *service) Op {
	s.LastOp = m.nextOp()
	s.Job.Op = s.LastOp
	return s.LastOp
}

// startNow sends the Start. From here on the service may run on that node alone:
// every other one has said that it does not run it, or is off.
func (m *Manager) startNow(s *service) {
	j := s.Job
	switch s.State {
	case cluster.Disabled:
		m.note(j.Node, "notice", "Starting disabled service %s", s.name)
	case cluster.Recovering:
		m.noteAttempt(s, j.Node, "notice", "Recovering failed service %s", s.name)
	default:
		m.noteTakeover(s)
		m.noteAttempt(s, j.Node, "notice", "Starting stopped service %s", s.name)
	}
	s.Restarts++
	if s.State != cluster.Recovering {
		s.Restarts = 0
		if !j.Retry { // the incident still shows it
			s.Failure = nil
		}
	}
	m.transition(s, cluster.Starting)
	s.Owner, s.Changed = j.Node, m.Now
	j.Suspect = s.MayRun.Has(j.Node)
	s.suspect(j.Node)
	j.Phase = starting // in the slot of the search
	m.do(Start{Op: m.opOf(s), On: j.Node, Service: s.name, Definition: s.Definition, Record: m.startRecord(s.name), Quiet: j.Retry})
}

// stopOn stops the service on id; its state meanwhile is st.
func (m *Manager) stopOn(s *service, id cluster.NodeID, st cluster.State) {
	m.transition(s, st)
	s.Changed = m.Now
	if st == cluster.Recoverable {
		s.Owner, s.LastOwner = 0, id
	}
	s.Job.Node = id
	if !m.hasSlot(stopSlot, id) {
		s.Job.Phase, s.Job.Then = queued, stopping
		m.awaitSlot(s, stopSlot, id)
		return
	}
	m.stopNow(s)
}

// stopNow sends the Stop, in a slot that the job has. A node that is off has
// nothing to stop, nor has one that is not heard and had said so before.
func (m *Manager) stopNow(s *service) {
	j := s.Job
	j.Phase = stopping
	m.acquire(s)
	op := m.opOf(s)
	if n := m.node(j.Node); n.down() || !n.answers() && !s.MayRun.Has(j.Node) {
		m.laterFor(s, func(s *service) { m.jobDone(s, Done{Op: op, Node: j.Node}) })
		return
	}
	m.note(j.Node, "notice", "Stopping service %s", s.name)
	m.sendStop(s, op)
}

// sendStop sends the Stop of a job, for the first time or after a restart of the node's cmand.
func (m *Manager) sendStop(s *service, op Op) {
	j := s.Job
	mayBeRefused := s.conf.VM != nil && j.From == j.Node && j.Kind != leave
	m.do(Stop{Op: op, On: j.Node, Service: s.name, Hard: m.destroys(s), Guarded: mayBeRefused})
}

func (j *job) String() string { return fmt.Sprintf("%s, %s on %d", j.Kind, j.Phase, j.Node) }
