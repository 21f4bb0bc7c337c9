package daemon_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// A restored intent applies to one cold start without remember_state.
func TestRestoredIntent(t *testing.T) {
	dirs := map[cluster.NodeID]string{}
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) { dirs[id] = o.StateDir }, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Disable, Service: "vm:a"})
		c.Pass(time.Second)
		saved, err := os.ReadFile(filepath.Join(dirs[1], backup.IntentFile))
		if err != nil {
			t.Fatal(err)
		}
		restartAll(c, func(id cluster.NodeID) {
			c.PowerOff(id)
			os.Remove(filepath.Join(dirs[id], "claim.json"))
			restored, err := backup.Backup{Intent: saved}.RestoredIntent("c")
			if err == nil {
				err = os.WriteFile(filepath.Join(dirs[id], backup.IntentFile), restored, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
		wantSummary(t, c, "disabled")
		restartAll(c, c.PowerOff)
		wantSummary(t, c, "started")
	})
}

func TestHistoryStoresTheNameOfADrainedNode(t *testing.T) {
	bubbleWith(t, 3, 2, nil, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Drain, Target: 3})
		c.Pass(time.Second)
		past, err := c.Node(2).History(t.Context(), "")
		if last := past[len(past)-1]; err != nil || last.What != "drain" || last.NodeName != "node3" {
			t.Errorf("the last entry is %+v, %v; want the drain of node3", last, err)
		}
	})
}
