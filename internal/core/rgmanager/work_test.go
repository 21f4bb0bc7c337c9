package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// TestBeginEndsNoJob begins jobs of each kind where they end at once: no node is
// there that could be asked, or could run the service. They end later in the step.
func TestBeginEndsNoJob(t *testing.T) {
	for _, k := range []kind{start, enable, enableByDomain, relocate, restart, migrate, stop, disable, recovery, leave, remove, locateOnly} {
		m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes><rm><vm name="a"/></rm></cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		m.Quorate = true
		m.setNodeState(1, down)
		m.setNodeState(2, down)
		s := m.Services["vm:a"]
		if s.State = cluster.Stopped; k == migrate || k == recovery {
			s.State, s.Owner, s.MayRun = cluster.Started, 1, cluster.NodeIDs{1, 2}
		}
		answered := false
		m.begin(s, &job{Kind: k, Origin: 1, Target: 2, Request: &Request{ID: "1", From: 1}})
		if s.Job == nil {
			t.Errorf("%s has ended while it was begun", k)
		}
		m.finishStep()
		for _, a := range m.actions {
			_, reply := a.(Reply)
			answered = answered || reply
		}
		if s.Job != nil || !answered || len(m.work) > 0 {
			t.Errorf("%s has not ended, or was not answered: %v, %v", k, s.Job, m.actions)
		}
	}
}

// TestFinishBeginsNoJob ends a job whose service has a request waiting.
func TestFinishBeginsNoJob(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes><rm><vm name="a"/></rm></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	m.Step(View{Quorate: true, Online: cluster.NodeIDs{1}, Members: []Member{{Node: 1}}})
	m.Step(Probed{Op: m.withIncarnation(Probe{Op: m.node(1).Probe, On: 1}).(Probe).Op, Node: 1})
	s := m.Services["vm:a"]
	if s.Job == nil {
		t.Fatal("vm:a is not being started")
	}
	m.Step(Request{ID: "1", From: 1, Verb: "disable", Service: "vm:a"})
	m.finish(s, cluster.Failure)
	if s.Job != nil || len(s.Queue) != 1 {
		t.Errorf("a job has ended, and there is %v with %d requests waiting; want none, and one", s.Job, len(s.Queue))
	}
	if m.finishStep(); s.Job == nil || s.Job.Kind != disable {
		t.Errorf("the next request had no turn: %v", s.Job)
	}
}

// TestCircle has something lead to itself again and again: the step must end.
func TestCircle(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	var again func()
	again = func() { m.later(again) }
	again()
	m.finishStep()
	if note, ok := m.actions[len(m.actions)-1].(Note); !ok || note.Level != "crit" || len(m.work) > 0 {
		t.Errorf("it ended with %v, and %d things are left to do", m.actions, len(m.work))
	}
}
