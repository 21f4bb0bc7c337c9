package local

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// The node still receives its own messages, so its lease alone would keep the watchdog fed.
func TestWatchdogStarvesWithoutQuorum(t *testing.T) {
	r := newRig(t, 3, 0)
	r.view(nil, 1, 2, 3)
	c := r.cores[1]
	r.pass(c.timeouts().Lease)
	if !c.Feeds(r.now) {
		t.Fatal("a quorate node does not feed its watchdog")
	}
	delete(r.cores, 2)
	delete(r.cores, 3)
	alone := cluster.View{Members: cluster.NodeIDs{1}, Online: cluster.NodeIDs{1}, Ring: cluster.RingID{Node: 1, Seq: r.seq + 4},
		Left: []cluster.Departure{{Node: 2, Reason: cluster.NodeDown}, {Node: 3, Reason: cluster.NodeDown}}}
	r.step(1, "view", func(c *Core) []Effect { return c.Deliver(r.now, cluster.Delivery{View: &alone}) })
	if r.settle(); c.Feeds(r.now) {
		t.Error("a node without quorum feeds its watchdog")
	}
}
