package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// The owner's cmand has restarted and not yet reported its services when a less preferred node joins.
func TestVMStaysOnAnOwnerThatHasJustRestarted(t *testing.T) {
	m := large(t, 2, 1)
	s := m.order[0]
	m.Step(View{Quorate: true, Online: cluster.NodeIDs{1, 2}, Members: []Member{{Node: 1}, {Node: 2, Incarnation: 1}}})
	if s.Owner != 1 || s.Job != nil || m.node(1).hasReported() {
		t.Fatalf("owner %d, job %+v; want an idle VM on node 1, which has yet to report", s.Owner, s.Job)
	}
	if j := m.failbackMove(s, 2); j != nil {
		t.Errorf("job %+v; want none", j)
	}
}
