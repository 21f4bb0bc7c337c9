package daemon_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// While the ring is stuck requests are made whose askers give up: none of them is
// carried out when the ring is well again.
func TestGivenUpWhileTheRingIsStuck(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Net.Hang(id, true)
		}
		began := time.Now()
		answer := act(t, c, 1, wire.Action{Verb: cluster.Lock}, cluster.TryAgain)
		if took := time.Since(began); took >= 5*time.Second || !strings.Contains(answer.Problem, "withdrawn") {
			t.Errorf("the answer after %v is %+v", took, answer)
		}
		for _, a := range []wire.Action{{Verb: cluster.Disable, Service: "vm:a"}, {Verb: cluster.Migrate, Service: "vm:a", Target: 2},
			{Verb: cluster.Freeze, Service: "vm:a"}, {Verb: cluster.Drain, Target: 1}} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := c.Node(1).Act(ctx, a); err == nil || !strings.Contains(err.Error(), "withdrawn") {
				t.Errorf("%v is answered %v", a, err)
			}
			cancel()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if _, err := c.Node(2).Update(ctx, "", "x", []byte(config(3, 2, ""))); err == nil || !strings.Contains(err.Error(), "withdrawn") {
			t.Errorf("an update is answered %v", err)
		}
		cancel()
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		if err := c.Node(2).AckFence(ctx, "node3"); err == nil || !strings.Contains(err.Error(), "withdrawn") {
			t.Errorf("fence_ack_manual is answered %v", err)
		}
		cancel()
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Net.Hang(id, false)
		}
		c.Pass(20 * time.Second)
		st, err := c.Node(2).Status(t.Context())
		if s := c.Service(2, "vm:a"); err != nil || st.Manager.Locked || st.Cluster.ConfigVersion != 1 || s.State != cluster.Started || s.Owner != 1 || s.Flags != 0 || st.Members[0].Drained {
			t.Errorf("%v, %+v", err, st)
		}
		runs(t, c, "a", 1)
		act(t, c, 1, wire.Action{Verb: cluster.Lock}, cluster.Success)
	})
}

// One that was handed on may be carried out: its answer says so.
func TestGivenUpTooLate(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		c.Net.BeforeSend(func(from cluster.NodeID, data []byte) { // the ring hangs after the echo
			if strings.Contains(string(data), `"Verb":"lock"`) {
				c.Net.BeforeSend(nil)
				c.Net.Hang(from, true)
			}
		})
		answer := act(t, c, 1, wire.Action{Verb: cluster.Lock}, cluster.TryAgain)
		if !strings.Contains(answer.Problem, "may still take effect") {
			t.Errorf("the answer is %+v", answer)
		}
		c.Net.Hang(1, false)
		c.Pass(time.Second)
		if st, err := c.Node(2).Status(t.Context()); err != nil || !st.Manager.Locked {
			t.Errorf("%v, locked %v", err, st.Manager.Locked)
		}
	})
}
