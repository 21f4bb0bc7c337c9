package luci

import (
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

func TestFailoverBanners(t *testing.T) {
	p := picture{received: time.Now()}
	p.Status = cluster.Status{Quorate: true, Members: []cluster.Member{{Name: "node2", ID: 2, Online: true, Manager: true}},
		Services: slices.Repeat([]cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1, NoFailoverTarget: true,
			NotReady: []cluster.NotReady{{Node: 2, Reason: "bridge br0 does not exist"}}}}, 10)}
	got := banners(p, p.received)
	if len(got) != 4 || got[0].Text != "vm:a has no working failover target. On node2, bridge br0 does not exist." || !strings.HasPrefix(got[3].Text, "7 more") {
		t.Errorf("banners are %+v", got)
	}
	p.Status.Members[0].Drained = true
	if got := banners(p, p.received); len(got) != 1 {
		t.Errorf("with a drained node, banners are %+v", got)
	}
}
