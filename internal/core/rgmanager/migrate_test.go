package rgmanager_test

import (
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// The target dies right after the switchover, and the source's report of success is ordered after that.
func TestSuccessOfAMigrationToADeadNode(t *testing.T) {
	const script = "enable off; hold migrate; migrate off to node3; down node3"
	for events, want := range map[string]cluster.State{"": cluster.Recoverable, "; fenced node3": cluster.Stopped} {
		m := managerAfter(t, script+events)
		op := m.Services["vm:off"].Job.Op
		op.Incarnation = m.Nodes[1].Incarnation
		replies := actionsOf[rgmanager.Reply](m.Step(rgmanager.Done{Op: op, Node: 1}))
		if len(replies) != 1 || replies[0].Result != cluster.TargetDead {
			t.Errorf("after %q: the replies are %+v; want %v", events, replies, cluster.TargetDead)
		}
		if s := m.Status(1).Service("vm:off"); s.State != want {
			t.Errorf("after %q: the VM is %v on node %d; want %v", events, s.State, s.Owner, want)
		}
	}
}
