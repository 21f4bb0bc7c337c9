package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// Node 3 reboots, rejoins and is lost again before the report of the first fence_node arrives.
func TestLateFenceNodeDoesNotFenceTheNextIncarnation(t *testing.T) {
	r := newRebooting(t)
	late := Fenced{Victim: 3, FenceNode: &ManualFence{From: 2, Incarnation: r.Incarnation(3)}}
	r.happen("rejoins")
	r.view(1, 2)
	replies := actionsOf[Reply](r.Step(late))
	refused := len(replies) == 1 && replies[0].Result == cluster.Failure
	if state, _ := r.CheckInvariants(3); !refused || !r.node(3).victim() {
		t.Errorf("fence_node gets %+v and node3 is %s; want a failure, and node3 still to be fenced", replies, state)
	}
}

// A BMC's agent takes longer than the token timeout, so the loss precedes the report.
func TestFenceNodeEndsTheWaitForAnUnprovenDeviceOnlyOfAMember(t *testing.T) {
	for _, wasMember := range []bool{false, true} {
		r := newRebooting(t)
		r.happen("rejoins")
		r.step(Audited{Node: 1})
		report := Fenced{Victim: 3, FenceNode: &ManualFence{From: 2, Incarnation: r.Incarnation(3), WasMember: wasMember}}
		r.view(1, 2)
		if r.Step(report); r.node(3).down() != wasMember {
			t.Errorf("for a member: %v, node3 is in state %v, and waits for %+v", wasMember, r.node(3).State, r.FenceWait(3))
		}
	}
}
