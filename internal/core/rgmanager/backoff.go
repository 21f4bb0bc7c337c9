package rgmanager

import (
	"fmt"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A VM that should be running but is not is retried indefinitely. Failed starts, crash loops and resumes
// after I/O errors share one set of delays and one timer per service. Manager.supervise derives the timer
// from the state after each event, so code that stops a VM does not have to start the timer.

var whyCrashLoop = reason.Define("crash-loop", "the VM keeps stopping; the next start is in {0}")

// retryDelays are the pauses before consecutive attempts. The last one repeats.
var retryDelays = [...]time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second}

const (
	// stableTime is how long a VM must work before its earlier failures are forgotten.
	stableTime = 2 * time.Minute
	// resumeTime is how long a resumed VM must work before its earlier resumes are forgotten. It can be
	// short, because after a useless resume the VM pauses again at its next write.
	resumeTime = 15 * time.Second
	// crashLoop is the number of consecutive crashes at which the status reports an incident.
	crashLoop = 3
)

// backoff counts the recent failures of a service.
type backoff struct {
	Timer Op `json:",omitzero"`
	// Attempts counts the retries since the service last ran, or the resumes since the VM last worked for
	// resumeTime.
	Attempts int `json:",omitempty"`
	// Crashes counts the recoveries since the VM last worked for stableTime.
	Crashes int `json:",omitempty"`
	// Reported is set once a failed start is in the log and the history. Failed retries are then not
	// reported.
	Reported bool `json:",omitempty"`
	// Origin is the node on which the VM failed, while its recovery waits for the back-off delay; otherwise 0.
	// Relocating is set if that recovery is to start the VM on another node.
	Origin        cluster.NodeID `json:",omitempty"`
	TryOtherNodes bool           `json:"Relocating,omitempty"`
}

func (b backoff) delay() time.Duration {
	return retryDelays[min(b.Attempts+max(0, b.Crashes-2), len(retryDelays)-1)]
}

// reset clears the failure counters. It keeps the timer, which Manager.supervise maintains.
func (b *backoff) reset() { *b = backoff{Timer: b.Timer} }

// markRetried marks the services whose failed starts are always retried: those that run a VM, and their
// dependencies.
func (m *Manager) markRetried() {
	for _, s := range m.order {
		s.retried = false
	}
	for _, s := range m.order {
		if !s.hasGuest() {
			continue
		}
		for ; s != nil && s.conf != nil && !s.retried; s = m.Services[s.conf.Depend] {
			s.retried = true
		}
	}
}

// hasGuest reports whether a service is a VM or contains one.
func (s *service) hasGuest() bool { return s.conf.VM != nil || len(s.conf.VMs) > 0 }

// unattended reports whether the manager may begin an automatic operation on a service: the service has no
// current or queued job, is not frozen, and is not paused by maintenance mode.
func (m *Manager) unattended(s *service) bool {
	return s.Job == nil && s.SlotWait == nil && !s.Frozen && !m.inMaintenance()
}

func (m *Manager) awaitsRetry(s *service) bool {
	down := s.State == cluster.Stopped && m.retries(s) && m.unattended(s)
	return down && !m.Locked && m.shouldRun(s) && m.startable(s)
}

func (m *Manager) awaitsResume(s *service) bool {
	mayContinue := s.Impairment.pausedByStorage() && !s.Impairment.pausedForGood()
	paused := mayContinue && m.unattended(s) && len(s.DuplicateOn) == 0
	return paused && m.node(s.Owner).hasReported() && !m.hasProblem(s, s.Owner, isStorageFault)
}

// backoffPurpose returns the purpose and duration of the back-off timer that a service needs. The purpose
// is empty if it needs none.
func (m *Manager) backoffPurpose(s *service) (purpose, time.Duration) {
	working := s.State == cluster.Started && s.Impairment.Fault == ""
	switch {
	case working && s.Backoff.Attempts > 0 && s.Job == nil:
		return resumedTimer, resumeTime
	case working && s.Backoff.Crashes > 0:
		return stableTimer, stableTime
	case working, len(s.AwaitsCapacity) > 0 && !s.Backoff.Reported:
		// No timer is needed: the service works, or Manager.useFreedCapacity will start it once memory and
		// anti-affinity allow.
	case m.awaitsRetry(s) && (s.Backoff.Timer != Op{} || len(m.candidates(s, m.eligible())) > 0):
		return retryTimer, s.Backoff.delay()
	case m.awaitsResume(s):
		return resumeTimer, s.Backoff.delay()
	}
	return "", 0
}

// supervise starts and cancels two timers per service to match its state: the back-off timer, and the timer
// after which a VM's fault is remedied (fault_timeout).
func (m *Manager) supervise() {
	if !m.Quorate {
		return
	}
	anyProblems, coming := m.anyProblems(), comingRemedies{m: m}
	for _, s := range m.activeServices() {
		untroubled := s.State == cluster.Started && s.Impairment.Fault == "" && !anyProblems
		if untroubled && s.Backoff == (backoff{}) && s.FaultTimer == (Op{}) && !s.Impairment.ProgramFails {
			continue
		}
		p, d := m.backoffPurpose(s)
		m.keepTimer(s, &s.Backoff.Timer, p, d)
		before := s.FaultTimer
		p, d = m.faultPurpose(s)
		m.keepTimer(s, &s.FaultTimer, p, d)
		if s.FaultTimer != before {
			coming.announce(s)
		}
	}
}

// backoffElapsed handles the expiry of a back-off timer: it makes the next attempt, or clears the counters
// of a VM that has kept working. It does nothing if the service does not need that timer any more.
func (m *Manager) backoffElapsed(s *service, expired purpose) {
	b := &s.Backoff
	if p, _ := m.backoffPurpose(s); p != expired {
		return
	}
	b.Timer = Op{}
	switch {
	case expired == stableTimer:
		b.reset()
	case expired == resumedTimer:
		b.Attempts = 0
	case expired == resumeTimer:
		if b.Attempts++; b.Attempts == 1 {
			m.note(s.Owner, "notice", "Resuming %s, because its storage responds", s.name)
		}
		m.do(Resume{On: s.Owner, Service: s.name})
	case b.Origin != 0 && len(m.blockers(s, 0)) == 0 && len(s.MayRun) == 0:
		m.transition(s, cluster.Recovering)
		m.begin(s, &job{Kind: start, Origin: b.Origin, TryOtherNodes: b.TryOtherNodes || m.passedOver(s, b.Origin)})
	default:
		b.Attempts++
		m.consider(s, m.eligible())
	}
}

// Resuming reports whether a VM has been resumed more than once since it last worked for resumeTime.
func (m *Manager) Resuming(name string) bool { return m.Services[name].Backoff.Attempts > 1 }

// resumeAdvice names the ways out for a VM that is Resuming.
func resumeAdvice(s *service) string {
	advice := "if it keeps pausing although its storage works, run 'clusvcadm -R " + cluster.ShellWord(s.name) + "'"
	if s.Impairment.Fault == cluster.FaultFull {
		return advice
	}
	return advice + "; for a bad block, first give the disk error_policy='report', so that the guest gets the error"
}

// restartNow continues a recovery after the policy has chosen between restarting in place and relocating.
// From the second consecutive crash on, the VM first stays stopped for the back-off delay.
func (m *Manager) restartNow(s *service) {
	j := s.Job
	switch b := &s.Backoff; {
	case b.Crashes > 1:
		b.Origin, b.TryOtherNodes = j.Origin, j.TryOtherNodes
		j.addReason(reason.New(whyCrashLoop, b.delay()))
		m.giveUp(s, cluster.TryAgain)
	case j.TryOtherNodes:
		m.tryNextNode(s)
	default:
		m.startOn(s, j.Origin)
	}
}

// countJob updates the back-off of a service whose job begins.
func (m *Manager) countJob(s *service, j *job) {
	switch b := &s.Backoff; {
	case j.Kind == locateOnly || j.Kind == migrate:
	case j.Request != nil:
		b.reset()
		s.Starts = failedStarts{}
	case j.Kind == recovery && s.conf.VM != nil:
		b.Crashes++
	default:
		j.Retry, b.Origin, b.TryOtherNodes = j.Kind == start && b.Reported, 0, false
	}
}

// countResult updates the back-off of a service whose job has ended.
func (m *Manager) countResult(s *service, j *job) {
	switch b := &s.Backoff; {
	case j.Kind == locateOnly || j.Kind == migrate:
	case s.State == cluster.Started:
		b.Attempts, b.Reported = 0, false
	case s.State != cluster.Stopped:
		b.reset()
	case m.retries(s) && !j.Fault.IsZero():
		b.Reported = true
	case s.Starts.needRepair():
		b.reset()
	}
}

// noteAttempt logs like Manager.note, except during a retry, which would only repeat the message.
func (m *Manager) noteAttempt(s *service, id cluster.NodeID, level, format string, args ...any) {
	if !s.Job.Retry {
		m.note(id, level, format, args...)
	}
}

// BackoffKind tells what a timer (the action Wait) waits for: the next start or resume attempt, or the time at
// which a VM or the membership counts as stable. It is NoBackoff for all other timers.
type BackoffKind int

// The kinds of back-off waits.
const (
	NoBackoff BackoffKind = iota
	UntilAttempt
	UntilStable
)

var backoffKinds = map[purpose]BackoffKind{retryTimer: UntilAttempt, resumeTimer: UntilAttempt, resumedTimer: UntilStable, stableTimer: UntilStable,
	absenceTimer: UntilStable}

// Quiet reports whether an action or an event belongs to an endless retry, such as that of a failed VM start.
// The daemon omits those from its log. No decision depends on the result.
func Quiet(x fmt.Stringer) bool {
	switch x := x.(type) {
	case Find:
		return x.Quiet
	case Found:
		return x.Quiet
	case Start:
		return x.Quiet
	case Stop:
		return x.Quiet
	case Done:
		return x.Quiet
	case Elapsed:
		return x.Quiet
	case Broken:
		return x.ProgramFailed // a failed status_program; if it causes a recovery, the recovery logs its own messages
	case DiskMoved:
		return x.Move.Phase == cluster.DiskCopying && x.Move.Percent > 0
	case Resume, Impaired:
		return true
	}
	return false
}
