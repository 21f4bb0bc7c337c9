package rgmanager

import (
	"fangnetz/internal/core/placement"
	"fangnetz/internal/model/cluster"
)

// A device, a link or another server can return by itself, so with fault_timeout a failed start is repeated. That has
// two exceptions, unless a device or a link was lacking: an administrator has requested the start, or may be repairing
// the service's exclusive disk. As in RHCS, such a service stays stopped until a request, or until a node joins or leaves.

// failedStarts sorts the nodes by the result of their latest start of a <service>.
type failedStarts struct {
	Lacking cluster.NodeIDs `json:",omitempty"` // the start may succeed later without a repair
	Faulty  cluster.NodeIDs `json:",omitempty"` // the start has failed for another reason
}

func (f failedStarts) IsZero() bool { return len(f.Lacking)+len(f.Faulty) == 0 }

// needRepair reports whether another start would fail like the earlier ones.
func (f failedStarts) needRepair() bool { return len(f.Faulty) > 0 && len(f.Lacking) == 0 }

// retries reports whether the cluster starts a stopped service again by itself. A file from RHCS has no fault_timeout,
// and so keeps the rule that a stopped <service> stays stopped.
func (m *Manager) retries(s *service) bool {
	return s.retried || m.faultTimeout(s) > 0 && !s.Starts.needRepair()
}

// sortsStarts reports whether the retries of a service depend on why its starts have failed.
func (m *Manager) sortsStarts(s *service) bool {
	return !s.retried && m.faultTimeout(s) > 0
}

// noteUnfitOwner counts the node on which a <service> has failed as lacking, if its health report says so. The recovery
// may skip that node, which must get its turn if the service starts nowhere else.
func (m *Manager) noteUnfitOwner(s *service, id cluster.NodeID) {
	if m.sortsStarts(s) && m.fitness(s, id) >= placement.Lacking {
		s.Starts.Lacking = s.Starts.Lacking.With(id)
	}
}

// harmlessToRepeat reports whether any failed start of a job may be repeated.
func (m *Manager) harmlessToRepeat(s *service) bool {
	requested := s.Job.Request != nil || s.Job.FollowsRequest
	return !requested && !s.conf.HasExclusiveDisk()
}

// noteFailedStart records why the start of a job has failed on its node.
func (m *Manager) noteFailedStart(s *service, lacking bool) {
	if !m.sortsStarts(s) {
		return
	}
	f, id := &s.Starts, s.Job.Node
	if lacking {
		f.Lacking, f.Faulty = f.Lacking.With(id), f.Faulty.Without(id)
		return
	}
	f.Lacking, f.Faulty = f.Lacking.Without(id), f.Faulty.With(id)
	s.Job.Retry = false // this failure is new, so the log and the history show it
}

// endRetries leaves a <service> to the administrator who is using its disk.
func (m *Manager) endRetries(s *service) {
	s.Starts.Lacking = nil
	m.noteFailedStart(s, false)
}

// spared returns the nodes that the retries of a <service> leave alone.
func (s *service) spared() cluster.NodeIDs {
	if len(s.Starts.Lacking) == 0 {
		return nil
	}
	return s.Starts.Faulty
}

// retryNotice continues the cause of a failed start of a <service> that will be repeated, or returns "".
func (m *Manager) retryNotice(s *service) string {
	wanted := s.State != cluster.Disabled && s.State != cluster.Failed && s.State != cluster.Started && m.shouldRun(s)
	failed := s.Backoff.Reported || len(s.Starts.Lacking) > 0
	if s.hasGuest() || !wanted || !failed || !m.retries(s) {
		return ""
	}
	if !s.conf.HasExclusiveDisk() {
		return "; the cluster repeats the start"
	}
	return "; the cluster repeats the start; before you work on its disks, run clusvcadm -d " + cluster.ShellWord(s.name)
}
