package daemon_test

import (
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// The clock of node 1 is ten years ahead: all nodes say so, and show the time of
// the others.
func TestClockAhead(t *testing.T) {
	const ahead = 10 * 365 * 24 * time.Hour
	adjust := func(id cluster.NodeID, o *daemon.Options) {
		if id == 1 {
			o.Self.Clock = func(now time.Time) time.Time { return now.Add(ahead) }
		}
	}
	bubbleWith(t, 3, 2, adjust, func(t *testing.T, c *daemontest.Cluster) {
		act(t, c, 1, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 2}, cluster.Success)
		c.Pass(10 * time.Second)
		for id := cluster.NodeID(1); id <= 3; id++ {
			st, err := c.Node(id).Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range st.Members {
				want := time.Duration(0)
				if m.ID == 1 {
					want = ahead
				}
				if m.ClockOffset == nil || (time.Duration(*m.ClockOffset)*time.Millisecond-want).Abs() > 4*time.Second {
					t.Errorf("node %d shows the clock of node %d as %v off", id, m.ID, m.ClockOffset)
				}
			}
			entries, err := c.Node(id).History(t.Context(), "vm:a")
			if err != nil || len(entries) < 2 {
				t.Fatalf("%v, %v", entries, err)
			}
			for _, e := range entries[1:] {
				if off := time.Since(time.UnixMilli(e.Ended)).Abs(); off > time.Minute || e.Began > e.Ended {
					t.Errorf("node %d tells of %s from %d to %d, %v off", id, e.What, e.Began, e.Ended, off)
				}
			}
		}
	})
}
