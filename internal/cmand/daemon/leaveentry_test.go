package daemon_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func TestHistoryNamesWhoAskedToLeave(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, _ *ballot, _ func() string) {
		c.Node(1).LeaveCluster(t.Context(), wire.Leaving{}) // refused, because it runs a service
		for i, l := range []wire.Leaving{{Force: true}, {Force: true, All: true}} {
			if err := c.Node(cluster.NodeID(i+1)).LeaveCluster(t.Context(), l); err != nil {
				t.Fatal(err)
			}
			c.Pass(time.Minute)
		}
		for id, want := range map[cluster.NodeID][]string{1: {"leave-request 1"}, 2: {"leave-request 1", "shutdown 2"}, 3: {"leave-request 1", "shutdown 2"}} {
			past, _ := c.Node(id).History(t.Context(), "")
			var got []string
			for _, e := range past {
				if (e.What == cluster.EntryLeaveRequest || e.What == cluster.EntryShutdown) && e.By != "" {
					got = append(got, fmt.Sprint(e.What, " ", e.From))
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("node %d has the entries %q; want %q", id, got, want)
			}
		}
	})
}
