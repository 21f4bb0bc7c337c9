package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// A node that DLM wanted fenced can outlive its peer. It must not pause DLM again when that peer has rebooted.
func TestMergeEndsWithThePeer(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/></clusternodes></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	running := cluster.Storage{State: cluster.StorageReady, DLM: true, Lockspaces: []string{"lvm_global"}}
	for id, n := range m.allNodes {
		n.State, n.Online, n.Shared.Report, n.Shared.Merged = ready, true, running, id == 1
	}
	for i, report := range []cluster.Storage{running, {State: cluster.StorageStarting}, running} {
		if m.storageChanged(StorageChanged{Node: 2, Storage: report}); m.Merged(1) != (i == 0) {
			t.Errorf("after report %d, Merged = %v", i, m.Merged(1))
		}
	}
}
