package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// A VM has left cluster.conf on node 1, and the cluster has been down since.
func TestUnwatchedRecordAwaitsTheLastNodeThatRanTheVM(t *testing.T) {
	m, _ := twoMembers(t, "", "")
	mark := unwatched{Holder: 1, Version: cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}}
	stored := Intent{Revision: Revision{Epoch: 1, Serial: 1}, Unwatched: map[string]unwatched{"vm:a": mark}}
	m.Step(View{Online: cluster.NodeIDs{1, 2}, Members: []Member{{Node: 1}, {Node: 2}}, Quorate: true,
		Intent: stored, ColdStart: true})
	if id := m.awaitedHolder("vm:a"); id != 1 {
		t.Errorf("after a cold start the record awaits node %d; want 1", id)
	}
	m.Step(RunsUnwatched{Node: 2, Service: "vm:a"})
	if id := m.awaitedHolder("vm:a"); id != 2 {
		t.Errorf("after a manual migration the record awaits node %d; want 2", id)
	}
}

func TestReinstalledHolderConfirmsNothing(t *testing.T) {
	version := cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}
	for _, stored := range []map[string]cluster.RecordVersion{{"vm:a": version}, nil} {
		m := large(t, 2, 0)
		m.Unwatched = map[string]unwatched{"vm:a": {Holder: 1, Version: version}}
		m.Step(RecordsReported{Node: 1, Key: []byte("key"), Stored: stored})
		if missing := m.holderMissing("vm:a"); missing != (stored == nil) {
			t.Errorf("the holder has stored %v, and counts as missing: %v", stored, missing)
		}
	}
}
