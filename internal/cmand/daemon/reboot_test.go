package daemon_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// hookedHost is a host with upgrade hooks. Its methods after Facts are never reached.
type hookedHost struct {
	daemon.Rebooter
	hooks []string
}

func (h hookedHost) Facts(context.Context) cluster.RebootFacts {
	return cluster.RebootFacts{Hooks: h.hooks}
}

func TestRebootRefusesAPartialUpgrade(t *testing.T) {
	onDisks(t, "", disksOf(3), func(t *testing.T, c *daemontest.Cluster) {
		hooks := map[cluster.NodeID][]string{1: {"apt"}, 2: {"dnf"}}
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) { o.Rebooter = hookedHost{hooks: hooks[id]} }
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		for _, tt := range []struct {
			wire.RebootRequest
			refusal string
		}{
			{wire.RebootRequest{All: true}, "only node1, node2 would be upgraded; copy the hooks in /etc/cluster/upgrade.d to node3"},
			{wire.RebootRequest{All: true, DryRun: true}, "only node1, node2 would be upgraded"},
			{wire.RebootRequest{Nodes: cluster.NodeIDs{3, 2}}, "only node2 would be upgraded"},
			{wire.RebootRequest{Nodes: cluster.NodeIDs{1, 2}, DryRun: true}, ""},
			{wire.RebootRequest{Nodes: cluster.NodeIDs{3}, DryRun: true}, ""},
		} {
			a, err := c.Node(1).Reboot(t.Context(), tt.RebootRequest)
			if err != nil || (a.Result == cluster.Success) != (tt.refusal == "") || !strings.HasPrefix(a.Problem, tt.refusal) {
				t.Fatalf("%+v: %+v, %v; want %q", tt.RebootRequest, a, err, tt.refusal)
			}
		}
	})
}
