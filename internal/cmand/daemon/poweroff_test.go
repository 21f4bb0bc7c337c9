package daemon_test

import (
	"errors"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func TestForcedPowerOffIsInEveryHistory(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(2).ReportPowerOff(t.Context(), "vm:a", errors.New("the VM is paused"))
		c.Pass(time.Second)
		for id := cluster.NodeID(1); id <= 3; id++ {
			entries, _ := c.Node(id).History(t.Context(), "vm:a")
			if e := entries[len(entries)-1]; e.What != "destroy" || e.From != 2 || e.Reason != "forced power-off: the VM is paused" {
				t.Errorf("the last entry on node %d is %+v", id, e)
			}
		}
	})
}
