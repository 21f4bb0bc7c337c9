package rgmanager

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestRebootAwaitsResynchronization(t *testing.T) {
	for link, want := range map[cluster.MirrorState]cluster.Result{cluster.MirrorSyncing: cluster.TryAgain, cluster.MirrorInSync: cluster.Success} {
		m := large(t, 3, 0)
		m.Step(HealthChanged{Node: 2, Health: cluster.NodeHealth{Replicas: []cluster.Replica{{Service: "vm:web", Resource: "web", Link: link}}}})
		result, preview := m.TryReboot(RebootRequest{ID: "1", From: 1, All: true}, map[cluster.NodeID]cluster.RebootFacts{}, nil)
		if result != want || strings.Contains(preview.Problem, "web is resynchronizing") != (want == cluster.TryAgain) {
			t.Errorf("%s: preview = %v, %+v; want %v", link, result, preview, want)
		}
	}
}

func TestRunningVMHasNoStaleMirrorBeforeItsOwnerReports(t *testing.T) {
	m := large(t, 3, 1)
	s := m.order[0]
	report := func(id cluster.NodeID, data cluster.ReplicaData) []cluster.Mirror {
		replica := cluster.Replica{Service: s.name, Resource: "web", Data: data, Link: cluster.MirrorDisconnected}
		m.Step(HealthChanged{Node: id, Health: cluster.NodeHealth{Replicas: []cluster.Replica{replica}}})
		return m.mirrorsOf(s, m.nodesWhere((*node).hasReplicas))
	}
	if got := report(s.Owner%3+1, cluster.ReplicaOutdated); len(got) > 0 {
		t.Errorf("without the owner's report, the mirrors are %+v", got)
	}
	if got := report(s.Owner, cluster.ReplicaCurrent); len(got) != 1 || got[0].GoodCopies != 1 || got[0].Node != s.Owner {
		t.Errorf("the mirrors are %+v; want one good copy on node %d", got, s.Owner)
	}
}
