package local

import (
	"testing"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
)

func TestStandInAcrossRings(t *testing.T) {
	c := replica.NewCodec().Conf(`<cluster name="c" config_version="1"><clusternodes><clusternode name="a" nodeid="1"/>
<clusternode name="b" nodeid="2"/><clusternode name="c" nodeid="3"/></clusternodes></cluster>`)
	now := time.Unix(1_800_000_000, 0)
	// A node that boots and joins adds 5. A ring that formed without this node adds 8.
	for step, want := range map[uint64]bool{4: true, 5: true, 8: false} {
		s := StandIn{Ring: cluster.RingID{Node: 1, Seq: 17}, Online: cluster.NodeIDs{1, 2}, For: time.Minute}
		s.Begin(now, c)
		s.Enter(cluster.RingID{Node: 1, Seq: 17 + step}, cluster.NodeIDs{1, 2, 3})
		if s.Received(now, true); s.Feeds(now) != want {
			t.Errorf("after a step of %d, Feeds = %v", step, !want)
		}
		if s.Received(now.Add(time.Minute), true); s.Feeds(now.Add(time.Minute)) {
			t.Errorf("after a step of %d, the stand-in outlives its time", step)
		}
	}
}
