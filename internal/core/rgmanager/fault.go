package rgmanager

import (
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A started VM can stop working while its node stays a member. By default, such a fault is only reported in
// the status. With fault_timeout, the VM is moved once its owner has been unhealthy for the whole timeout
// while another node was healthy. If all nodes have the same fault, nothing is done. Only a live migration
// follows from a probe alone; see evidence.go.

var whyOwnerUnfit = reason.Define("owner-unfit", "fault_timeout expired on {0}: {1}")

// minFaultTimeout is the lower limit of fault_timeout. It exceeds the time by which one node can lag behind
// another in detecting the same fault. With a shorter timeout, a fault of all nodes could be mistaken for a
// fault of only the owner.
const minFaultTimeout = 30 * time.Second

// Impaired reports that a started VM has stopped working, for example because an I/O error paused it, or that
// its fault has changed. An empty Fault means that the VM works again.
type Impaired struct {
	Node    cluster.NodeID
	Service string
	Op      Op // the service's latest operation; the report is ignored if another has begun since
	Fault   cluster.Fault
	Detail  string
	Active  bool `json:",omitempty"` // as in cluster.Health

	Discrepancy cluster.Discrepancy `json:",omitzero"`
}

func (Impaired) kind() string { return "impaired" }

func (e Impaired) String() string {
	if e.Discrepancy.Kind != "" {
		return fmt.Sprintf("impaired %s on %d: %s", e.Service, e.Node, e.Discrepancy.Detail)
	}
	if e.Fault == "" {
		return fmt.Sprintf("working %s on %d", e.Service, e.Node)
	}
	return fmt.Sprintf("impaired %s on %d: %s", e.Service, e.Node, e.Detail)
}

// impairment is the owner's report about a started VM that does not work.
type impairment struct {
	Fault  cluster.Fault `json:",omitempty"`
	Detail string        `json:",omitempty"`
	// ProgramFails is set if the status_program has failed while the owner had a fault.
	ProgramFails bool `json:",omitempty"`
	// Overdue is set if fault_timeout has expired while the fault was cluster.FaultSilent.
	Overdue bool `json:",omitempty"`
	// Active is set if the guest completes disk requests although a probe of its storage fails.
	Active bool `json:",omitempty"`

	Discrepancy cluster.Discrepancy `json:",omitzero"`
}

// pausedForGood reports whether a guest is paused on a handle that will never work again, while a new one would.
func (i impairment) pausedForGood() bool {
	return i.Fault == cluster.FaultIO && i.Discrepancy.Kind == cluster.DiskStale
}

func (i impairment) pausedByStorage() bool {
	return i.Fault == cluster.FaultIO || i.Fault == cluster.FaultFull
}

func (m *Manager) impaired(ev Impaired) {
	s := m.Services[ev.Service]
	if s == nil {
		return
	}
	if current := s.Owner == ev.Node && s.State == cluster.Started && s.LastOp == ev.Op; current {
		s.Impairment.Fault, s.Impairment.Detail = ev.Fault, reason.Shorten(ev.Detail)
		s.Impairment.Active = ev.Active
		s.Impairment.Discrepancy = cluster.Discrepancy{Kind: ev.Discrepancy.Kind, Detail: reason.Shorten(ev.Discrepancy.Detail)}
		s.Impairment.Overdue = s.Impairment.Overdue && ev.Fault.OfRequests()
	}
}

// IsNews reports whether a report differs from what the manager knows about the VM.
func (m *Manager) IsNews(ev Impaired) bool {
	known := m.Services[ev.Service].Impairment
	return known.Fault != ev.Fault || known.Active != ev.Active || known.Discrepancy.Kind != ev.Discrepancy.Kind
}

// Fault returns the fault that the owner of a VM has reported. A VM that has left cluster.conf has none.
func (m *Manager) Fault(name string) cluster.Fault {
	if s := m.Services[name]; s != nil {
		return s.Impairment.Fault
	}
	return ""
}

// ownerFault reports whether storage or an uplink that a VM needs has failed on the VM's owner.
func (m *Manager) ownerFault(s *service) bool {
	return m.hasProblem(s, s.Owner, isStorageFault) || m.hasProblem(s, s.Owner, isLostUplink)
}

// lostDisks reports whether failed storage keeps a VM from working on a node. It returns false if the
// guest is still running and has lost only a read-only mount, such as that of an ISO image. Such a guest
// can be live-migrated.
func (m *Manager) lostDisks(s *service, id cluster.NodeID) bool {
	return m.hasProblem(s, id, func(p *cluster.Problem) bool {
		return isStorageFault(p) && (!p.Need.ReadOnly || s.Impairment.pausedByStorage())
	})
}

// excusesProgram reports whether a fault of the host explains a failed status_program. A restart would then
// destroy the guest without fixing anything, so the failure only starts the fault timer (see
// Manager.faultPurpose). excusesProgram also updates Impairment.ProgramFails.
func (m *Manager) excusesProgram(s *service) bool {
	s.Impairment.ProgramFails = m.ownerFault(s)
	return s.Impairment.ProgramFails || s.Impairment.pausedByStorage()
}

// remedy is the reaction to the expiry of fault_timeout.
type remedy int

const (
	noRemedy remedy = iota
	restartGuest
	moveAway         // move the VM to another node, by live migration if the VM allows it
	restartElsewhere // destroy the VM, then start it on another node
	fenceOwner
)

// remedy returns the action that would make a VM work again, and the node that would then run it.
func (m *Manager) remedy(s *service) (remedy, cluster.NodeID) {
	if r, target := m.possibleRemedy(s); m.justified(s, r) {
		return r, target
	}
	return noRemedy, 0
}

// possibleRemedy is like Manager.remedy, but takes the problems of the owner for those of the guest.
func (m *Manager) possibleRemedy(s *service) (remedy, cluster.NodeID) {
	if !m.unattended(s) || m.Locked || s.removed || len(s.MayRun) != 1 {
		return noRemedy, 0
	}
	on, r := s.MayRun[0], noRemedy
	requested := s.StopRequested || s.StoppedBy == stop || s.StoppedBy == disable || s.StoppedBy == remove
	needsRestart := s.Impairment.Fault == cluster.FaultWatchdog || m.hangs(s) || s.Impairment.pausedForGood()
	switch {
	case s.State == cluster.Failed && !requested:
		r = fenceOwner
	case s.State != cluster.Started || s.Impairment.Fault == cluster.FaultFull:
	case m.trapped(s):
		r = fenceOwner
	case s.Impairment.Fault == cluster.FaultDead && m.ready().Has(on) && m.hostProblem(on) == "":
		return restartGuest, on
	case m.lostDisks(s, on):
		r = restartElsewhere
	case needsRestart && m.ready().Has(on):
		return restartGuest, on
	case m.ownerFault(s):
		r = moveAway
	}
	losesData := m.hasProblem(s, on, isUnshared)
	forbidden := r == fenceOwner && (!m.fencesFor(s) || s.Trials.StopUnreliable) || s.endsGuest(r) && !m.dependencyMet(s)
	if r == noRemedy || losesData || forbidden || !m.ready().Has(on) {
		return noRemedy, 0
	}
	if target, ok := m.alternative(s, on, placement.Healthy); ok && m.couldContinue(s, r, target) {
		return r, target
	}
	if target, ok := m.doubtfulTarget(s); ok && r == moveAway {
		return r, target
	}
	return noRemedy, 0
}

// couldContinue reports whether a service would run on a healthy node after a remedy.
func (m *Manager) couldContinue(s *service, r remedy, target cluster.NodeID) bool {
	if s.endsGuest(r) {
		return m.startObstacle(s, target) == ""
	}
	return m.mismatch(s, target) == ""
}

// faultTimeout returns the fault_timeout of a service, or 0.
func (m *Manager) faultTimeout(s *service) time.Duration {
	if s.conf.VM != nil {
		return s.conf.VM.FaultTimeout
	}
	return m.conf.FaultTimeout
}

// faultPurpose returns the kind and duration of the timer after which a VM's fault is remedied. The kind is
// empty if the service needs no such timer.
func (m *Manager) faultPurpose(s *service) (purpose, time.Duration) {
	if s.Impairment.ProgramFails && !m.ownerFault(s) {
		s.Impairment.ProgramFails = false
	}
	dead := s.Impairment.Fault == cluster.FaultDead
	leftToAgents := s.conf.VM == nil && s.State != cluster.Failed
	if leftToAgents || m.faultTimeout(s) == 0 && !s.Impairment.ProgramFails && !dead {
		return "", 0
	}
	r, _ := m.remedy(s)
	due := r != noRemedy || m.awaitsEvidence(s)
	s.Impairment.Overdue = s.Impairment.Overdue && due
	switch {
	case !due, s.Impairment.Overdue && r == noRemedy:
		return "", 0
	case s.Impairment.Overdue:
		return overdueTimer, overdueTime
	case dead && r == restartGuest: // the guest is already dead, so a restart loses nothing
		return deadTimer, retryDelays[0]
	case dead && m.faultTimeout(s) == 0:
		return "", 0
	}
	// A storage fault has harsher remedies, so the time that another fault has lasted does not count for it.
	p := faultTimer
	if m.hasProblem(s, s.MayRun[0], isStorageFault) {
		p = storageTimer
	} else if !s.endsGuest(r) { // a migration need not wait for the storage to reconnect
		return p, max(m.faultTimeout(s), minFaultTimeout)
	}
	return p, max(m.faultTimeout(s), minFaultTimeout) + m.reconnectTime()
}

// faultTimedOut applies the remedy when the fault timer expires. If the remedy fails, the timer starts
// again.
func (m *Manager) faultTimedOut(s *service) {
	s.Impairment.Overdue = m.awaitsEvidence(s)
	switch r, _ := m.remedy(s); {
	case r == noRemedy:
	case r == fenceOwner && !m.worthStoppingAgain(s):
		m.scheduleEviction(s.MayRun[0], s)
	case r == fenceOwner:
		m.begin(s, m.remedyJob(s, job{Kind: stop, Origin: s.MayRun[0], Why: reason.New(whyStopRepeated)}))
	case r == restartGuest:
		detail := strings.TrimSuffix(s.Impairment.Detail+"; "+s.Impairment.Discrepancy.Detail, "; ")
		m.begin(s, m.remedyJob(s, job{Kind: recovery, Origin: s.Owner, Hung: m.hangs(s), Why: reason.New(whyStatusCheck, m.nodeName(s.Owner), detail)}))
	default:
		m.prompt(s).fault = true
	}
}

// faultMove returns the move that remedies the fault of a VM whose fault_timeout has expired, or nil.
func (m *Manager) faultMove(s *service) *job {
	r, target := m.remedy(s)
	if r != moveAway && r != restartElsewhere {
		return nil
	}
	j := job{Kind: relocate, Origin: s.Owner, Target: target,
		Why: reason.New(whyOwnerUnfit, m.nodeName(s.Owner), m.problems(s, s.Owner, harmsRunningVM))}
	if r == moveAway {
		j.Kind = s.moveKind()
	}
	return m.remedyJob(s, j)
}

// remedyJob marks a job as the remedy of a fault, and logs it.
func (m *Manager) remedyJob(s *service, j job) *job {
	j.Remedy = true
	m.note(s.Owner, "warning", "Recovering %s: %s", s.name, j.Why)
	return &j
}

// destroys reports whether a job's Stop skips the graceful shutdown, because the guest could not perform
// one or an administrator has asked for that.
func (m *Manager) destroys(s *service) bool {
	return s.Job.Forced || s.Job.Remedy && (s.Job.Kind == recovery || m.hasProblem(s, s.Job.Node, isStorageFault))
}

// stopRefused ends a job whose Stop did nothing, because the storage of the running VM hangs, no target of
// its relocation is fit, or the start that follows would be declined.
func (m *Manager) stopRefused(s *service) {
	m.transition(s, cluster.Started)
	s.Owner = s.Job.Node
	if s.Job.Hung {
		s.Agent = cluster.AgentSilent // so that the owner keeps watching a guest that never answers again
	}
	if s.Job.Kind == recovery && s.Backoff.Crashes > 0 {
		s.Backoff.Crashes-- // avoid counting this crash twice, because the next attempt counts it again
	}
	result, why := m.relocationRefusal(s, s.Job)
	switch {
	case s.Job.declined && s.Job.Kind == restart:
		result = cluster.Failure
	case s.Job.declined:
		result = cluster.RunsOnOriginal
	case why == "" || m.storageHangs(s):
		result = cluster.TryAgain
	}
	m.finish(s, result)
}
