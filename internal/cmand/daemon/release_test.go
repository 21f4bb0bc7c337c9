package daemon_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// TestRollingUpgrade upgrades three nodes one after the other, and takes one back,
// while their service runs. It is recovered, and its failure is shown, with every mix of
// releases.
func TestRollingUpgrade(t *testing.T) {
	const name = "vm:a"
	older := map[cluster.NodeID]bool{1: true, 2: true, 3: true} // written while no node starts
	adjust := func(id cluster.NodeID, o *daemon.Options) {
		if older[id] {
			o.Self.Versions = replica.Versions{Oldest: rgmanager.OldestProtocol, Newest: rgmanager.OldestProtocol}
		}
	}
	bubbleWith(t, 3, 2, adjust, func(t *testing.T, c *daemontest.Cluster) {
		starts := 1
		fails := func(when string, want *cluster.ResourceFailure) {
			t.Helper()
			c.World.Ail("a", cluster.Health{Detail: "it said so"})
			c.Pass(2 * time.Minute)
			if _, n := c.World.Running("a"); n != starts+1 {
				t.Errorf("%s: started %d times; want %d, the latest after its failure", when, n, starts+1)
			}
			starts++
			for id := cluster.NodeID(1); id <= 3; id++ {
				got := c.Service(id, name)
				if diff := cmp.Diff(want, got.Failure, cmpopts.IgnoreFields(cluster.ResourceFailure{}, "At")); diff != "" || got.State != cluster.Started {
					t.Errorf("%s: node %d shows it %s and as failed:\n%s", when, id, got.State, diff)
				}
			}
		}
		change := func(id cluster.NodeID, to bool) {
			t.Helper()
			c.Kill(id)
			older[id] = to
			c.Start(id)
			c.Pass(30 * time.Second)
			if _, n := c.World.Running("a"); n != starts {
				t.Errorf("node %d has another release now, and the machine was started %d times instead of %d", id, n, starts)
			}
		}
		failure := &cluster.ResourceFailure{Resource: name, Operation: "status", Code: -1, Output: "it said so", Node: 1}
		fails("no node is upgraded", failure)
		change(1, false)
		change(2, false)
		fails("two nodes are", failure)
		change(3, false)
		fails("all are", failure)
		change(2, true)
		fails("one went back", failure)
		change(2, false)
		fails("it is upgraded again", failure)
	})
}
