package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// A query can see a host off before the membership has lost that host.
func TestOnlyAMembersFenceDeviceIsFaulty(t *testing.T) {
	const fault = "bmc3: it reports that the running node is off"
	check := FenceChecked{Node: 2, Problems: map[cluster.NodeID]string{3: ""}, Faults: map[cluster.NodeID]string{3: fault}}
	r := newRebooting(t)
	r.view(1, 2)
	r.Step(check)
	if got := r.FenceFault(3); got != "" {
		t.Errorf("the lost node has the fault %q", got)
	}
	r.happen("rejoins")
	r.Step(check)
	if got := r.FenceFault(3); got != fault {
		t.Errorf("the member has the fault %q; want %q", got, fault)
	}
}
