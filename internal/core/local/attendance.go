package local

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
)

// recollection returns what this node knows about its latest quorum when cmand starts.
func (s Self) recollection() rgmanager.Recollection {
	stored := s.Intent.Attendance
	rebooted := len(stored.Nodes) > 0 && s.Intent.Host != s.Host
	return rgmanager.Recollection{Attendance: stored, Rebooted: rebooted, Left: s.Left, Crashed: s.Unclean}
}

// followAttendance notes whether the stored attendance must be compared with the manager's.
func (c *Core) followAttendance(events []rgmanager.Event, loaded bool) {
	c.intent.attendanceDue = c.intent.attendanceDue || loaded || slices.ContainsFunc(events, rgmanager.ChangesAttendance)
}

// attendanceChanged reports whether the manager's attendance differs from the one that was written last.
func (c *Core) attendanceChanged() bool {
	store := &c.intent
	store.attendanceDue = store.attendanceDue && !c.replica.Manager().Attendance().Equal(store.attendance)
	return store.attendanceDue
}

// inquire starts an inquiry about an absent node, unless the same inquiry is still running.
func (c *Core) inquire(a rgmanager.Inquire) {
	if c.inquiries[a.About] != a.Op {
		c.inquiries[a.About] = a.Op
		c.start(c.task(a, ""))
	}
}

// inquired multicasts the result of an inquiry, unless a later inquiry or a new manager has superseded it.
func (c *Core) inquired(a rgmanager.Inquire, ev rgmanager.Event) {
	if c.inquiries[a.About] != a.Op {
		return
	}
	if delete(c.inquiries, a.About); ev != nil {
		c.multicast(ev)
	}
}
