package rgmanager_test

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// A failed VM that may be on two nodes could run on both, so each node that finds it must report it.
func TestFailedVMIsExpectedOnlyWhereItsLocationIsKnown(t *testing.T) {
	m := managerAfter(t, "enable off; inject-failure stop off; stop off")
	s := m.Services["vm:off"]
	if s.State != cluster.Failed || !m.Expects(1, "vm:off", true) {
		t.Fatalf("the VM is %v and may run on %v; want it failed and expected on node 1", s.State, s.MayRun)
	}
	s.MayRun = cluster.NodeIDs{1, 2}
	if m.Expects(1, "vm:off", true) || m.Expects(2, "vm:off", true) {
		t.Error("a running copy is expected although another may exist")
	}
}
