package local

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

// TestWhoIsInTheWay has nodes that do not hear each other in the rings that
// corosync then forms: one of each pair goes, and not both at a time.
func TestWhoIsInTheWay(t *testing.T) {
	ids := func(ids ...cluster.NodeID) cluster.NodeIDs { return ids }
	step := stallConfig(3).RingTimeout()
	for _, tt := range []struct {
		name              string
		nodes             int
		local             cluster.NodeID
		inRing, reachable cluster.NodeIDs
		goes              bool
		after             time.Duration
	}{
		{"all is well", 3, 1, ids(2, 3), ids(2, 3), false, 0},
		{"2 is off", 3, 1, ids(3), ids(3), false, 0},
		{"cut off from all", 3, 1, nil, nil, false, 0},
		{"all hear each other, and large packets are lost", 3, 1, nil, ids(2, 3), false, 0},
		{"1 does not hear 2, as 1 sees it", 3, 1, nil, ids(3), true, 0},
		{"1 does not hear 2, as 2 sees it", 3, 2, ids(3), ids(3), false, 0},
		{"1 does not hear 2, as 3 sees it", 3, 3, ids(2), ids(1, 2), false, 0},
		{"1 and 2 do not hear each other, 3 has a ring with 1: as 1 sees it", 3, 1, ids(3), ids(3), false, 0},
		{"1 and 2 do not hear each other, 3 has a ring with 1: as 2 sees it", 3, 2, nil, ids(3), true, 0},
		{"a member of the majority waits for the excluded node", 5, 3, ids(4, 5), ids(2, 4, 5), true, 2*step + timing.Derive(stallConfig(5).Timing()).LinkRecovery},
		{"two rings of two, and a pair that is deaf: the lower", 4, 1, ids(3), ids(3, 4), true, 2 * step},
		{"two rings of two, and a pair that is deaf: the higher", 4, 2, ids(4), ids(3, 4), true, step},
	} {
		c := stallConfig(tt.nodes)
		p := newPeers(c, tt.local, tt.inRing, tt.reachable)
		if got := p.inTheWay(); got != tt.goes {
			t.Errorf("%s: in the way: %v", tt.name, got)
		}
		if got := p.stallTimeout(c, tt.local); tt.goes && got != tt.after {
			t.Errorf("%s: goes after %v; want %v", tt.name, got, tt.after)
		}
	}
}

func stallConfig(nodes int) *conf.Config {
	var b strings.Builder
	for i := range nodes {
		fmt.Fprintf(&b, `<clusternode name="node%d" nodeid="%d"/>`, i+1, i+1)
	}
	return (*replica.Codec)(nil).Conf(`<cluster name="c" config_version="1"><clusternodes>` + b.String() + `</clusternodes></cluster>`)
}

// receiveOwnMessage has a core's own message come back through the ring.
func receiveOwnMessage(c *Core, now time.Time) {
	c.Deliver(now, cluster.Delivery{Message: &cluster.Message{From: c.local, Data: []byte(`{"Echo":"none"}`)}})
}

// TestOldPicture: what a node has not heard confirmed for longer than a change
// of the ring takes is not shown as today's.
func TestOldPicture(t *testing.T) {
	now := time.Now()
	c := NewCore(Self{Node: 1, RunID: "boot"}, `<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes></cluster>`, nil, now)
	if got := c.Stalled(now); got != 0 {
		t.Errorf("a daemon that has just begun has stalled for %v", got)
	}
	receiveOwnMessage(c, now)
	bound := c.timeouts().Stale
	for _, tt := range []struct {
		age  time.Duration
		want cluster.Result
	}{{time.Second, cluster.Success}, {bound, cluster.Success}, {bound + time.Second, cluster.TryAgain}} {
		var st cluster.Status
		c.SetAge(&st, now.Add(tt.age))
		if st.Age != tt.age.Milliseconds() || st.Manager.ServiceRefusal != tt.want || st.Manager.MemberRefusal != tt.want {
			t.Errorf("after %v the picture is %d ms old, and refused with %v; want %v", tt.age, st.Age, st.Manager.ServiceRefusal, tt.want)
		}
		if stalled := c.Stalled(now.Add(tt.age)) > 0; stalled != (tt.want != cluster.Success) {
			t.Errorf("after %v stalled: %v", tt.age, stalled)
		}
	}
	st := cluster.Status{Manager: cluster.Manager{ServiceRefusal: cluster.NoQuorum}}
	if c.SetAge(&st, now.Add(2*bound)); st.Manager.ServiceRefusal != cluster.NoQuorum {
		t.Error("without quorum the picture is refused with", st.Manager.ServiceRefusal)
	}
}

// TestLeavesOnce: who is in the way says so once, goes once, and only when it
// has seen the same for a while.
func TestLeavesOnce(t *testing.T) {
	now := time.Now()
	c := NewCore(Self{Node: 1, RunID: "boot"}, `<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/>`+
		`<clusternode name="node2" nodeid="2"/><clusternode name="node3" nodeid="3"/></clusternodes></cluster>`, nil, now)
	receiveOwnMessage(c, now)
	var told []string
	check := func(inRing, reachable cluster.NodeIDs) {
		for _, e := range c.Peers(now, inRing, reachable) {
			switch e := e.(type) {
			case Log:
				told = append(told, e.Text)
			case LeaveRing:
				told = append(told, "leave")
			}
		}
		now = now.Add(timing.PeerPoll)
	}
	check(nil, cluster.NodeIDs{3}) // as long as a ring may still come
	if told != nil {
		t.Errorf("before the bound: %q", told)
	}
	now = now.Add(c.timeouts().Stale)
	for range timing.PeerSamples - 1 {
		check(nil, cluster.NodeIDs{3})
	}
	check(cluster.NodeIDs{3}, cluster.NodeIDs{3}) // 3 comes along
	for range timing.PeerSamples + 3 {
		check(nil, cluster.NodeIDs{3})
	}
	receiveOwnMessage(c, now)
	check(cluster.NodeIDs{2, 3}, cluster.NodeIDs{2, 3})
	check(cluster.NodeIDs{2, 3}, cluster.NodeIDs{2, 3})
	deaf := "this node is not in a working quorate membership; unreachable: [node2]; reachable but not members: [node3]"
	want := []string{deaf, "this node is not in a working quorate membership; unreachable: [node2]", deaf,
		"stopping corosync so that the other nodes can form a membership: this node cannot reach [node2] but still reaches [node3]; check the cluster network", "leave",
		"this node is in a quorate membership again"}
	if !slices.Equal(told, want) {
		t.Errorf("told\n%s\nwant\n%s", strings.Join(told, "\n"), strings.Join(want, "\n"))
	}
}
