package rgmanager

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// noteForMonitors logs a message on node id in the exact wording of RHCS, because log monitors match that text.
func (m *Manager) noteForMonitors(id cluster.NodeID, format string, args ...any) {
	m.do(Note{On: id, Level: "notice", Text: fmt.Sprintf(format, args...), ForMonitors: true})
}

// noteTakeover logs the automatic start of a service whose last owner is down.
func (m *Manager) noteTakeover(s *service) {
	if s.Job.Kind == start && !s.Job.Retry && s.LastOwner != 0 && m.node(s.LastOwner).down() {
		m.noteForMonitors(s.Job.Node, "Taking over service %s from down member %s", s.name, m.nodeName(s.LastOwner))
	}
}

// noteState logs the state that a stop has led to.
func (m *Manager) noteState(s *service) {
	m.noteForMonitors(s.Job.Node, "Service %s is %s", s.name, s.State)
}

// noteRelocated logs a completed relocation on the node that the service left.
func (m *Manager) noteRelocated(s *service) {
	if j := s.Job; j.From != 0 && j.From != j.Node {
		m.noteForMonitors(j.From, "Service %s is now running on member %d", s.name, j.Node)
	}
}
