package rgmanager

import "testing"

// A manual migration there and back can leave the other node in MayRun, which blocks clusvcadm -M.
func TestSuspectedNodeReportsAbsence(t *testing.T) {
	m := large(t, 2, 1)
	s := m.order[0]
	other := m.answering().Without(s.Owner)[0]
	if !m.Expects(other, s.name, false) {
		t.Error("a node reports the absence of a service that it is not suspected of running")
	}
	s.MayRun = s.MayRun.With(other)
	if m.Step(UnexpectedState{Node: other, Service: s.name}); s.Job == nil || s.Job.Kind != locateOnly {
		t.Errorf("job %v; want a search on all nodes", s.Job)
	}
}
