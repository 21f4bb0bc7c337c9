package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A reset, a pause and a resume keep the VM started, whatever their result. A forced power-off is a disable without
// a shutdown.

var (
	whyForcedOff = reason.Define("forced-off", "{0} has forced the VM off")
)

// Control resets, pauses or resumes a guest. The node answers with Done.
type Control struct {
	Op      Op
	On      cluster.NodeID
	Service string
	Verb    cluster.Verb
}

// Node returns the node that carries out the action.
func (a Control) Node() cluster.NodeID { return a.On }
func (a Control) String() string       { return fmt.Sprintf("%s %s on %d", a.Verb, a.Service, a.On) }

// turnsOff reports whether a request leaves its service stopped.
func (r Request) turnsOff() bool {
	return r.Verb == cluster.Stop || r.Verb == cluster.Disable || r.Verb == cluster.ForceOff
}

// controls reports whether a request presses a button of a VM. Other services have none.
func (m *Manager) controls(r Request, s *service) bool {
	return r.Verb.ControlsGuest() && s.conf.VM != nil
}

func (m *Manager) planControl(r Request, s *service) (*job, cluster.Result) {
	if r.Verb == cluster.ForceOff {
		j, result := m.planStop(Request{From: r.From, Verb: cluster.Disable}, s)
		if j != nil {
			j.Forced = true
		}
		return j, result
	}
	switch {
	case s.Frozen:
		return nil, cluster.FrozenService
	case s.State != cluster.Started:
		return nil, cluster.InvalidOperation
	case m.controlObstacle(s) != "":
		return nil, cluster.TryAgain
	}
	return &job{Kind: control, Origin: s.Owner}, 0
}

// controlObstacle returns why a service cannot be reset, paused or resumed, or "". The owner also refuses during a
// disk move, because the request may have overtaken its report.
func (m *Manager) controlObstacle(s *service) string {
	switch {
	case s.conf.VM == nil:
		return "the service is not a VM"
	case s.State != cluster.Started:
		return "the VM is " + s.State.String()
	case !m.hasReportedService(s, s.Owner):
		return "waiting for the service status from " + m.nodeName(s.Owner)
	case len(s.MayRun) > 1:
		return reason.New(whyMayAlsoRun, m.names(s.MayRun.Without(s.Owner))).String()
	case s.DiskMove.Active():
		return "one of its disks is being moved"
	}
	return ""
}

func (m *Manager) controlOn(s *service) {
	j := s.Job
	j.Node, j.Phase = s.Owner, controlling
	m.do(Control{Op: m.opOf(s), On: s.Owner, Service: s.name, Verb: j.Request.Verb})
}

// controlled finishes a job of kind control. It updates the status at once, and the owner's next check confirms that.
func (m *Manager) controlled(s *service, ev Done) {
	verb := s.Job.Request.Verb
	mayBeWakingUp := !ev.Unstarted && (verb == cluster.Reset || verb == cluster.Resume)
	if mayBeWakingUp {
		s.ProgramExcusedUntil = m.Now + s.conf.VM.StartTimeout.Milliseconds()
	}
	if ev.Error != "" {
		s.Job.addReason(reason.Literal(ev.Error))
		m.finish(s, cluster.Failure)
		return
	}
	switch {
	case verb == cluster.Pause:
		s.Impairment = impairment{Fault: cluster.FaultSuspended, Detail: fmt.Sprintf("paused by %s until clusvcadm --resume %s", s.Job.Request.By, s.name)}
	case verb == cluster.Reset:
		s.Impairment, s.Agent = impairment{}, ""
	case s.Impairment.Fault == cluster.FaultSuspended:
		s.Impairment = impairment{}
	}
	m.finish(s, cluster.Success)
}

// cutsShort reports whether a request is a forced power-off of a VM that is waiting for its guest to shut down.
func (m *Manager) cutsShort(r Request, s *service) bool {
	j := s.Job
	if j == nil || r.Verb != cluster.ForceOff || !m.controls(r, s) {
		return false
	}
	stops := j.Phase == stopping || j.Phase == queued && j.Then == stopping
	reachable := m.hasReportedService(s, j.Node) && !m.storageHangs(s)
	return stops && reachable && !m.destroys(s)
}

// cutShort replaces the job of such a VM. A request to stop it is answered after the power-off. Other earlier
// requests fail, because they would start the VM again.
func (m *Manager) cutShort(r Request, s *service) {
	old, why := s.Job, reason.New(whyForcedOff, r.By)
	for _, earlier := range s.Queue {
		if !earlier.turnsOff() {
			m.replyNow(&earlier, cluster.Failure, 0, why.String())
		}
	}
	s.Queue = filter(s.Queue, Request.turnsOff)
	if old.Request != nil && old.Request.turnsOff() {
		s.Queue = slices.Insert(s.Queue, 0, *old.Request)
	} else {
		old.addReason(why)
		old.Drain = 0 // the VM leaves its node after all
		m.closeJob(s, cluster.Failure, 0)
	}
	m.markActive(s)
	m.freeSlot()
	m.begin(s, &job{Kind: disable, Request: &r, Origin: old.Node, Forced: true, TryOtherNodes: old.Kind == disable && old.TryOtherNodes})
}
