package rgmanager

import (
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
)

// powerOffTime is the time that a stop may need after its timeout to destroy a guest that does not write.
const powerOffTime = 10 * time.Second

// longStopCause explains a requested stop of a VM that has outlasted its default timeout, or returns "". It omits a
// removed VM, for which --force-off is refused.
func (m *Manager) longStopCause(s *service) string {
	j, vm := s.Job, s.conf.VM
	if j == nil || j.Phase != stopping || j.StopSent == 0 || s.removed || vm == nil {
		return ""
	}
	mayWait := m.requested(j) && !vm.StopTimeoutSet && !m.destroys(s)
	if !mayWait || m.Now-j.StopSent < (vm.StopTimeout+powerOffTime).Milliseconds() {
		return ""
	}
	limit := time.UnixMilli(m.Shown(j.StopSent)).Add(cluster.LongestShutdown)
	return fmt.Sprintf("the guest has not shut down within %.0f s; the stop waits while the guest writes to its disks, at most until about %s; "+
		"clusvcadm --force-off %s ends the wait, but switches the guest off hard and disables it",
		vm.StopTimeout.Seconds(), cluster.Clock(limit.Unix()), cluster.ShellWord(s.name))
}

// forgetStopTimes clears job.StopSent, which protocol 19 lacks.
func (m *Manager) forgetStopTimes() {
	for _, s := range m.order {
		if s.Job != nil {
			s.Job.StopSent = 0
		}
	}
}
