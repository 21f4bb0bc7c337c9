package daemon_test

import (
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func TestMembershipIsInquorateWhileAwaitingNewerState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 1)
		defer c.Close()
		c.Adjust = func(_ cluster.NodeID, o *daemon.Options) { o.Quorum = &ballot{expected: 1, total: 1} }
		c.Write(`<cluster name="c" config_version="1"><cman two_node="1"/><clusternodes>
			<clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes></cluster>`, 1, 2)
		for _, id := range []cluster.NodeID{1, 2} {
			c.Start(id)
			c.Pass(30 * time.Second)
			m, err := c.Node(1).Membership(t.Context())
			if want := id == 2; err != nil || m.Quorate != want {
				t.Errorf("with %d nodes: quorate = %v, %v; want %v", id, m.Quorate, err, want)
			}
		}
	})
}
