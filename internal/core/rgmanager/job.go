package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// kind is the purpose of a job.
type kind string

const (
	start          kind = "start"            // automatic start, without a request
	enable         kind = "enable"           // clusvcadm -e
	enableByDomain kind = "enable by domain" // clusvcadm -e -F
	relocate       kind = "relocate"         // clusvcadm -r, failback, drain
	restart        kind = "restart"          // clusvcadm -R
	migrate        kind = "migrate"          // clusvcadm -M, failback, drain
	stop           kind = "stop"             // clusvcadm -s, the service's dependency has stopped, or fault_fencing repeats a stop
	disable        kind = "disable"          // clusvcadm -d
	recovery       kind = "recover"          // the service's status check failed
	convalesce     kind = "convalesce"       // clusvcadm -c
	control        kind = "control"          // clusvcadm --reset, --pause and --resume
	leave          kind = "leave"            // the service's node is leaving
	remove         kind = "remove"           // the service was removed from cluster.conf
	locateOnly     kind = "look"             // ask all nodes whether they run the service
)

// phase identifies the result that a job is waiting for. A start goes through the phases finding and
// starting. A relocation begins with the phase stopping, and then continues like a start. A migration has the
// phase migrating, followed by the phase settling if its outcome is uncertain. A slot is one of the starts,
// stops or migrations that a node may run concurrently.
type phase string

const (
	queued    phase = "queued"    // waits for a slot or for job.Awaits, then enters the phase job.Then
	finding   phase = "finding"   // waits for the nodes to report whether they run the service
	settling  phase = "settling"  // like finding, but asks only the two nodes of a failed migration
	starting  phase = "starting"  // waits for Start
	cleaning  phase = "cleaning"  // waits for the Stop that follows a failed Start
	stopping  phase = "stopping"  // waits for Stop
	migrating phase = "migrating" // waits for Migrate

	convalescing phase = "convalescing" // waits for Convalesce
	controlling  phase = "controlling"  // waits for Control
)

// job is the operation in progress on a service. A service has at most one job at a time.
type job struct {
	Kind kind
	// Request is the request to answer when the job ends. It is nil for an automatic job.
	Request *Request `json:",omitempty"`
	// Origin is the job's first node: where it starts or stops the service, or the source of a move. A
	// relocation falls back to Origin if all other nodes fail.
	Origin cluster.NodeID
	// Target is the requested node. 0 means any node.
	Target cluster.NodeID
	// Tried lists the nodes on which the job has failed.
	Tried cluster.NodeIDs
	// TryOtherNodes is set if other nodes are tried in turn, because the service cannot start on Origin or its
	// recovery must move it. In a job of kind disable, the field instead means that the service becomes
	// disabled even if the stop fails, as when a failed service is disabled.
	TryOtherNodes bool `json:"Relocating"`
	// LastResort is set if no other node could start the service, and Origin is tried once more.
	LastResort bool
	// Joined lists the nodes that have become available since the job began. A move to them, or a start on
	// them, is considered when the job ends.
	Joined cluster.NodeIDs
	// Drain is the node whose drain, undrain, shutdown or return caused the job, or 0 if there is none.
	Drain cluster.NodeID `json:",omitempty"`
	// Interrupted is set if the source or the target of such a job has lost its cmand.
	Interrupted bool `json:",omitempty"`
	// Retry is set if an earlier start has failed. This job is then reported only if it succeeds.
	Retry bool `json:",omitempty"`
	// Remedy is set if the job began because a fault of the running VM, such as lost storage, outlasted
	// fault_timeout.
	Remedy bool `json:",omitempty"`
	// Hung is set if that fault is cluster.FaultHung.
	Hung bool `json:",omitempty"`
	// Forced is set in the disable of clusvcadm --force-off.
	Forced bool `json:",omitempty"`
	// FollowsRequest is set if an administrator has stopped or moved the service's dependency, or has changed its resources.
	FollowsRequest bool `json:",omitempty"`
	// Awaits lists the predecessors for which the queued start waits. Waited stays set, because a job waits only once.
	Awaits []string `json:",omitempty"`
	Waited bool     `json:",omitempty"`

	Began Time
	// From is the service's owner when the job began.
	From cluster.NodeID
	// Why holds the reasons for the job, for the history.
	Why reason.Reason
	// Fault is the job's most recent failure.
	Fault reason.Reason `json:",omitzero"`

	// Phase is the current phase. If it is queued, Then is the phase to enter when a slot is free.
	Phase phase
	Then  phase `json:",omitempty"`
	// Op is the ID of the current phase's operation. A node's result carries the same ID.
	Op Op
	// Node is the node that carries out the current phase, or that will do so when a slot is free.
	Node cluster.NodeID

	// Awaiting lists the queried nodes that have not answered yet. RunningOn lists those that run the
	// service, and Unknown those that could not tell whether they run it. All three are only used in the
	// phases finding and settling. A job of kind look does not ask the nodes with which RunningOn begins.
	Awaiting, RunningOn, Unknown cluster.NodeIDs
	// Rounds counts how often the source and target of a migration were queried, or a search was repeated for a record.
	Rounds int
	// Suspect is set if Node may have been running the service before the Start, because the preceding Find
	// could not rule that out. It is only used in the phase starting.
	Suspect bool `json:",omitempty"`
	// StopSent is when the node got the latest Stop. It is only used in the phase stopping.
	StopSent Time `json:",omitempty" since:"20"`
	// AlreadyReported is set if the service runs on several nodes, and exactly these nodes were reported
	// before. It is only used in a job of kind look.
	AlreadyReported bool `json:",omitempty"`
	// Emigrated and DiskUser summarize those fields of the answers in the phase finding. See FindResult.
	Emigrated bool   `json:",omitempty"`
	DiskUser  string `json:",omitempty"`
	// Undefined and Firmware list the nodes that have set those fields of FindResult. Generation is that of the VM's
	// record when they were asked.
	Undefined, Firmware cluster.NodeIDs `json:",omitempty" since:"20"`
	Generation          uint64          `json:",omitempty" since:"20"`
	// Saved summarizes FindResult.Saved.
	Saved savedImage `json:",omitzero"`
	// DeviceUsers holds FindResult.DeviceUses by node, in the phase finding.
	DeviceUsers map[cluster.NodeID][]cluster.DeviceUse `json:",omitempty"`

	// postponed is set as the job ends, if it has found the VM busy.
	postponed bool
	// declined is set as the job ends, if a guard has refused it.
	declined bool
}

// starts reports whether the job's purpose is to start the service, after stopping it if necessary. It
// returns false for a migration.
func (j *job) starts() bool {
	switch j.Kind {
	case start, enable, enableByDomain, relocate, restart:
		return true
	}
	return false
}

// inPlace reports whether a requested job says nothing about where its service should run.
func (j *job) inPlace() bool { return j.Kind == restart || j.Kind == control }

// repeatsStop reports whether the job is the last attempt at a failed stop before fault_fencing fences the node.
func (j *job) repeatsStop() bool { return j.Kind == stop && j.Remedy }

// acts reports whether the job is waiting for Node to complete an operation.
func (j *job) acts() bool {
	switch j.Phase {
	case starting, cleaning, stopping, migrating, convalescing, controlling:
		return true
	}
	return false
}

// addReason appends to the reasons that the history shows for a job.
func (j *job) addReason(r reason.Reason) {
	j.Why = reason.Combine(reason.And, j.Why, r)
	j.Why.Text = reason.Shorten(j.Why.Text)
}

// begin starts a job on a service that has none. It never finishes the job: a job that can complete
// immediately does so later, while the same event is being processed.
func (m *Manager) begin(s *service, j *job) {
	if m.placed != nil { // update the cached number of services on each node
		placed := m.placed
		placed[m.countsOn(s)]--
		defer func() { placed[m.countsOn(s)]++ }()
	}
	m.markActive(s)
	s.Job, s.SlotWait, s.StuckOn = j, nil, 0
	defer m.book(s)
	if j.Kind != locateOnly {
		m.setUnmanagedOn(s, 0)
		s.AwaitsCapacity, s.Turn.Over = nil, false
	}
	j.Began, j.From = m.Now, s.Owner
	m.countJob(s, j)
	switch j.Kind {
	case locateOnly:
		reported := union(j.RunningOn, m.unsavedCopies(s))
		m.locate(s, finding, slices.DeleteFunc(m.answering(), reported.Has))
		j.RunningOn = reported
	case start, enable:
		if j.TryOtherNodes {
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
	case control:
		m.controlOn(s)
	}
}

// opOf allocates the ID of the job's next operation, and records it as the service's latest.
func (m *Manager) opOf(s *service) Op {
	s.LastOp = m.nextOp()
	s.Job.Op = s.LastOp
	return s.LastOp
}

// startNow sends the Start. From this point, only the job's node may be running the service: every other
// node has reported that it does not run the service, or is down.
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
		if !j.Retry { // during retries, the incident keeps showing the failure
			s.Failure = nil
		}
	}
	m.transition(s, cluster.Starting)
	s.Owner, s.Changed = j.Node, m.Now
	j.Suspect = s.MayRun.Has(j.Node)
	s.suspect(j.Node)
	j.Phase = starting // the job keeps the start slot that it took in the phase finding
	m.do(Start{Op: m.opOf(s), On: j.Node, Service: s.name, Definition: s.Definition, Record: m.startRecord(s.name), Quiet: j.Retry,
		Enables: m.askedFor(s, enable, enableByDomain), Devices: s.Trials.Devices, Sizes: s.Trials.Sizes, MayEject: m.mayEject(s, j),
		Resumes: j.Saved == savedImage{j.Node, cluster.MemoryCurrent}})
}

// stopOn stops the service on node id as soon as a stop slot is free. Meanwhile the service is in state
// st.
func (m *Manager) stopOn(s *service, id cluster.NodeID, st cluster.State) {
	m.transition(s, st)
	s.Changed = m.Now
	if st == cluster.Recoverable {
		s.Owner, s.LastOwner = 0, id
	}
	s.Job.Node = id
	if atOnce := s.Job.Forced && m.node(id).hasReported(); !atOnce && !m.hasSlot(stopSlot, id) {
		s.Job.Phase, s.Job.Then = queued, stopping
		m.awaitSlot(s, stopSlot, id)
		return
	}
	m.stopNow(s)
}

// stopNow takes a stop slot and sends the Stop. It skips the Stop if the node is down, or if the node
// cannot be queried and was already known not to run the service.
func (m *Manager) stopNow(s *service) {
	j := s.Job
	j.Phase = stopping
	m.acquire(s)
	op := m.opOf(s)
	if n := m.node(j.Node); n.down() || !n.hasReported() && !s.MayRun.Has(j.Node) {
		m.laterFor(s, func(s *service) { m.jobDone(s, Done{Op: op, Node: j.Node}) })
		return
	}
	m.note(j.Node, "notice", "Stopping service %s", s.name)
	m.sendStop(s, op)
}

// sendStop sends the Stop of a job, for the first time or after a restart of the node's cmand.
func (m *Manager) sendStop(s *service, op Op) {
	j := s.Job
	if m.protocol >= featureStopTimes {
		j.StopSent = m.Now
	}
	mayBeRefused := s.conf.VM != nil && j.From == j.Node && j.Kind != leave
	m.do(Stop{Op: op, On: j.Node, Service: s.name, Hard: m.destroys(s), Guarded: mayBeRefused, For: m.destinations(s, j),
		IfIdle: m.yieldsToBusy(s, j), IfHung: j.Hung, Forced: j.Forced, Requested: m.requested(j), EndsUsers: j.repeatsStop(),
		Restarts: mayBeRefused && m.askedFor(s, restart, relocate), Releases: m.mustRelease(s)})
}

// askedFor reports whether an administrator has requested the job of a VM, and it is of one of the kinds.
func (m *Manager) askedFor(s *service, kinds ...kind) bool {
	return s.conf.VM != nil && s.Job.Request != nil && slices.Contains(kinds, s.Job.Kind)
}

func (j *job) String() string { return fmt.Sprintf("%s, %s on %d", j.Kind, j.Phase, j.Node) }
