package rgmanager_test

import (
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Node 2 reports a running VM, and is lost before the other nodes have answered.
func TestReportOfALostNodeIsDiscarded(t *testing.T) {
	m := managerAfter(t, "hold find; enable off")
	job := m.Services["vm:off"].Job
	op := job.Op
	op.Incarnation = m.Incarnation(2)
	m.Step(rgmanager.Found{Node: 2, Services: []rgmanager.FindResult{{Op: op, Running: true}}})
	if !job.RunningOn.Has(2) {
		t.Fatalf("the report was ignored: %+v", job)
	}
	m.Step(rgmanager.View{Quorate: true, Online: cluster.NodeIDs{1, 3}, Members: []rgmanager.Member{m.Member(1), m.Member(3)}})
	if job.RunningOn.Has(2) || !job.Unknown.Has(2) {
		t.Errorf("the VM counts as running on %v and as unknown on %v; want it unknown on node 2", job.RunningOn, job.Unknown)
	}
}
