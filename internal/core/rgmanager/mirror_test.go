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
