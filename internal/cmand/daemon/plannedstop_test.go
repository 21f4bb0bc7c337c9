package daemon_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

var withLocks = cluster.Storage{State: cluster.StorageReady, DLM: true, Lockspaces: []string{"lvm_vg"}}

func hasEnded(n *daemontest.Node) bool {
	select {
	case <-n.Ended():
		return true
	default:
		return false
	}
}

// DLM cannot stop without quorum, so the last node that has to stay stops it first. If that
// fails, the leaving node still ends gracefully.
func TestLeavingNodeWaitsForDLM(t *testing.T) {
	for _, stops := range []bool{true, false} {
		bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
			staying, leaving := c.Node(1), c.Node(2)
			staying.ReportStorage(withLocks)
			c.Node(3).Leave()
			c.Pass(time.Minute)
			if demand, _ := staying.StorageDemand(t.Context()); demand.Leave {
				t.Fatal("node1 stops its storage although two nodes have quorum")
			}
			leaving.Leave()
			c.Pass(time.Minute)
			runs(t, c, "a")
			if demand, _ := staying.StorageDemand(t.Context()); !demand.Leave || hasEnded(leaving) {
				t.Fatalf("node1 stops its storage: %v, node2 has left: %v; want true, false", demand.Leave, hasEnded(leaving))
			}
			wait := 10 * time.Minute
			if stops {
				staying.ReportStorage(cluster.Storage{State: cluster.StorageStopped})
				wait = 5 * time.Second
			}
			if c.Pass(wait); !hasEnded(leaving) || !errors.Is(leaving.Err, local.ErrLeft) {
				t.Errorf("storage stops: %v: node2 has not left gracefully after %v", stops, wait)
			}
		})
	}
}

func TestMaintenanceRefusesLockspaces(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(2).ReportStorage(withLocks)
		c.Pass(5 * time.Second)
		for _, dryRun := range []bool{true, false} {
			answer := act(t, c, 1, wire.Action{Verb: cluster.MaintenanceOn, DryRun: dryRun}, cluster.InvalidOperation)
			if !strings.Contains(answer.Problem, "lvm_vg") || !strings.Contains(answer.Problem, "--force") {
				t.Errorf("the refusal is %q; want the lockspace and a remedy", answer.Problem)
			}
		}
		act(t, c, 1, wire.Action{Verb: cluster.MaintenanceOn, Force: true}, cluster.Success)
	})
}
