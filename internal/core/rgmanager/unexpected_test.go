package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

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

// The target of a virsh migrate lists the domain while its QEMU is still starting.
func TestStartingDomainIsNoDuplicate(t *testing.T) {
	for _, starting := range []bool{true, false} {
		m := large(t, 2, 1)
		s := m.order[0]
		owner, other := s.Owner, m.answering().Without(s.Owner)[0]
		m.node(owner).Incarnation = 1
		m.Step(UnexpectedState{Node: other, Service: s.name, Running: true})
		op := s.Job.Op
		op.Incarnation = 1
		for _, id := range []cluster.NodeID{owner, other} {
			m.Step(Found{Node: id, Services: []FindResult{{Op: op, Running: true, Starting: starting && id == other}}})
		}
		if s.DuplicateOn.Has(other) == starting || !s.MayRun.Has(other) {
			t.Errorf("starting = %v: duplicate on %v, may run on %v", starting, s.DuplicateOn, s.MayRun)
		}
	}
}

func TestPossibleDuplicateIsUnexpectedInEachProtocol(t *testing.T) {
	for protocol := OldestProtocol; protocol <= NewestProtocol; protocol++ {
		m := large(t, 2, 1)
		m.protocol = protocol
		s := m.order[0]
		s.State, s.MayRun = cluster.Failed, cluster.NodeIDs{1}
		if !m.Expects(1, s.name, true) {
			t.Errorf("protocol %d: the only copy of a failed VM is unexpected", protocol)
		}
		s.MayRun = cluster.NodeIDs{1, 2}
		if m.Expects(1, s.name, true) || m.Expects(2, s.name, true) {
			t.Errorf("protocol %d: a running copy is expected although another may exist", protocol)
		}
	}
}

// After clusvcadm -s and virsh start, a failover that has to wait must still end with a start.
func TestAdoptionEndsARequestedStop(t *testing.T) {
	m := large(t, 2, 1)
	s := m.order[0]
	s.State, s.Owner, s.StoppedBy = cluster.Stopped, 0, stop
	m.adopt(s, 1)
	s.State, s.Owner = cluster.Stopped, 0
	if !m.startOwed(s) {
		t.Error("the stop before the manual start still keeps the VM down")
	}
}
