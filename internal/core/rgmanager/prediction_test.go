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
