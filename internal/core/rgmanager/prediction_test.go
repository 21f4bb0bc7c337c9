package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// A rebalance uses nodes that predict libvirt's refusal, but not nodes that lack a disk.
func TestRebalanceDespiteAPrediction(t *testing.T) {
	for kind, moves := range map[cluster.NeedKind]bool{"CPU model": true, "disk": false} {
		h := newHostModel(t, 2)
		h.settle()
		h.step(Request{From: 1, Target: 5, Verb: cluster.Drain})
		h.settle()
		for _, s := range h.m.order {
			s.Home = 0
		}
		h.step(Request{From: 1, Target: 5, Verb: cluster.Undrain})
		problem := cluster.Problem{Need: cluster.Need{Kind: kind}, Severity: cluster.Blocker, Text: "lacking"}
		h.step(HealthChanged{Node: 5, Health: cluster.NodeHealth{Problems: []cluster.Problem{problem}}})
		h.step(Request{From: 1, Verb: cluster.Rebalance})
		h.settle()
		if used := len(filter(h.m.order, func(s *service) bool { return s.Owner == 5 })) > 0; used != moves {
			t.Errorf("node 5 lacks a %s, and has received a VM: %v", kind, used)
		}
	}
}

// Repeating the migration at once would loop for as long as libvirt refuses it.
func TestPredictedRefusalAtHomeIsNotRepeated(t *testing.T) {
	m := large(t, 2, 1)
	s := m.order[0]
	away := actionsOf[Migrate](m.Step(Request{From: 1, Target: 1, Verb: cluster.Drain}))
	if len(away) != 1 {
		t.Fatalf("the drain orders %v; want one migration", away)
	}
	m.Step(Done{Op: away[0].Op, Node: 1})
	problem := cluster.Problem{Need: cluster.Need{Kind: "CPU model"}, Severity: cluster.Blocker, Text: "lacking"}
	m.Step(HealthChanged{Node: 1, Health: cluster.NodeHealth{Problems: []cluster.Problem{problem}}})
	back := actionsOf[Migrate](m.Step(Request{From: 1, Target: 1, Verb: cluster.Undrain}))
	if len(back) != 1 {
		t.Fatalf("the undrain orders %v; want one migration", back)
	}
	m.Step(Done{Op: back[0].Op, Node: 2, Running: true, Error: "the CPU is incompatible"})
	if s.Job != nil || s.Owner != 2 {
		t.Errorf("the VM is on node %d with the job %+v; want it idle on node 2", s.Owner, s.Job)
	}
}
