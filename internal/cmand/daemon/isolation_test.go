package daemon_test

import (
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/daemontest"
)

func TestHungCorosyncStopsServices(t *testing.T) {
	serving(t, func(t *testing.T, c *daemontest.Cluster) {
		limits := timing.Derive(timing.Settings{Nodes: 3, Token: 10 * time.Second, Inquorate: time.Minute})
		hang := func(on bool) {
			for id := cluster.NodeID(1); id <= 3; id++ {
				c.Net.Hang(id, on)
			}
		}
		hang(true)
		c.Pass(limits.LinkRecovery - timing.Heartbeat - time.Second)
		runs(t, c, web, 1) // a failed link between two other nodes stalls corosync this long
		c.Pass(timing.Heartbeat + 2*time.Second)
		runs(t, c, web)

		hang(false) // quorum was never lost, so the manager must notice the stop
		c.Pass(time.Minute)
		shows(t, c, cluster.Started, 0, 1)
		runs(t, c, web, 1)
	})
}
