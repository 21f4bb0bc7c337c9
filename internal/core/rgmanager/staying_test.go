package rgmanager

import (
	"testing"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/model/cluster"
)

// If both nodes exited before the witness shows the missing record, node1 could later continue alone.
func TestClusterStopWaitsWhileAMemberLacksARecord(t *testing.T) {
	for _, stored := range []cluster.NodeIDs{{2}, {1, 2}} {
		m, err := New(`<cluster name="c" config_version="1"><quorumd device="/witness" witness="1"/>
<clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes><rm><vm name="a"/></rm></cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		m.Quorate, m.Stopping = true, true
		m.Nodes[1], m.Nodes[2] = &node{State: leaving, Online: true, Probed: true, Incarnation: 1}, &node{State: leaving, Online: true, Probed: true, Incarnation: 2}
		m.RecordKeys = map[cluster.NodeID]recordKey{1: {Incarnation: 1, Public: []byte("1")}, 2: {Incarnation: 2, Public: []byte("2")}}
		m.Roster = epoch.Roster{Entries: []epoch.Entry{{Node: 1, Holding: epoch.Complete}, {Node: 2, Holding: epoch.Complete}}}
		m.VMRecords = map[string]vmRecord{"vm:a": {Version: cluster.RecordVersion{Term: 1, Generation: 1, Holder: 2}, Stored: stored}}
		if got, want := m.mayExit(2), stored.Has(1); got != want {
			t.Errorf("with the record on %v, mayExit(2) = %v; want %v", stored, got, want)
		}
	}
}
