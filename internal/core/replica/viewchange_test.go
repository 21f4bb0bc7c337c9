package replica

import (
	"encoding/json"
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// TestFormingWaitsForTheRing has all cmands die after one of them alone had put
// a new configuration in force: the first that is back waits for the others,
// as long as a round may last.
func TestFormingWaitsForTheRing(t *testing.T) {
	const older = `<cluster name="a" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/></clusternodes></cluster>`
	const newer = `<cluster name="a" config_version="2"><clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/></clusternodes></cluster>`
	ring := cluster.RingID{Node: 1, Seq: 8}
	view := func(members ...cluster.NodeID) cluster.Delivery {
		v := &cluster.View{Ring: ring, Online: cluster.NodeIDs{1, 2}, Quorate: true}
		for _, id := range members {
			v.Members, v.Joined = v.Members.With(id), v.Joined.With(id)
		}
		return cluster.Delivery{View: v}
	}
	// said delivers what one replica has sent to some.
	said := func(from cluster.NodeID, out Output, to ...*Replica) {
		for _, m := range out.Send {
			data, err := json.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range to {
				r.Deliver(now, cluster.Delivery{Message: &cluster.Message{From: from, Data: data}})
			}
		}
	}

	one := New(Self{Member: rgmanager.Member{Node: 1}, RunID: "boot1"}, older, nil)
	said(1, one.Deliver(now, view(1)), one)
	if one.manager != nil {
		t.Fatal("node 1 formed a cluster before node 2, which is in the ring, could say what it has")
	}
	two := New(Self{Member: rgmanager.Member{Node: 2}, RunID: "boot2"}, newer, nil)
	hello1, hello2 := one.Deliver(now, view(1, 2)), two.Deliver(now, view(1, 2))
	said(1, hello1, one, two)
	said(2, hello2, one, two)
	for _, r := range []*Replica{one, two} {
		if r.manager == nil || r.manager.Conf().Version != 2 {
			t.Errorf("node %d did not form the cluster with the newer configuration", r.local)
		}
	}

	alone := New(Self{Member: rgmanager.Member{Node: 1}, RunID: "boot1"}, older, nil)
	said(1, alone.Deliver(now, view(1)), alone)
	said(1, alone.Timeout(alone.ViewChange()), alone)
	if alone.manager == nil {
		t.Error("node 1 waits for a cmand that does not come")
	}

	alone.manager.LastOp = 500 // what it has begun may still end
	two = New(Self{Member: rgmanager.Member{Node: 2}, RunID: "boot3"}, newer, nil)
	hello1, hello2 = alone.Deliver(now, view(1, 2)), two.Deliver(now, view(1, 2))
	said(1, hello1, alone, two)
	said(2, hello2, alone, two)
	for _, r := range []*Replica{alone, two} {
		if r.manager == nil || r.manager.Conf().Version != 2 || r.manager.Incarnation(1) <= 500 {
			t.Errorf("node %d gives numbers again that node 1 knows from the manager before", r.local)
		}
	}
}

// TestUnlistedNodeEnds has a node join a cluster whose cluster.conf does not
// list it: it takes no part, and keeps its file.
func TestUnlistedNodeEnds(t *testing.T) {
	const without = `<cluster name="a" config_version="2"><clusternodes><clusternode name="n1" nodeid="1"/></clusternodes></cluster>`
	const with = `<cluster name="a" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/></clusternodes></cluster>`
	v := cluster.View{Ring: cluster.RingID{Node: 1, Seq: 4}, Online: cluster.NodeIDs{1, 2}, Members: cluster.NodeIDs{1, 2},
		Joined: cluster.NodeIDs{1, 2}, Quorate: true}
	one, two := New(Self{Member: rgmanager.Member{Node: 1}, RunID: "boot1"}, without, nil), New(Self{Member: rgmanager.Member{Node: 2}, RunID: "boot2"}, with, nil)
	last := map[*Replica]Output{}
	for from, out := range map[cluster.NodeID]Output{1: one.Deliver(now, cluster.Delivery{View: &v}), 2: two.Deliver(now, cluster.Delivery{View: &v})} {
		data, err := json.Marshal(out.Send[0])
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []*Replica{one, two} {
			last[r] = r.Deliver(now, cluster.Delivery{Message: &cluster.Message{From: from, Data: data}})
		}
	}
	if out := last[two]; out.Fatal == nil || out.Config != "" {
		t.Errorf("node 2 is not listed, and goes on: %+v", out)
	}
	if last[one].Fatal != nil || len(one.manager.Status(1).Members) != 1 {
		t.Errorf("node 1 is disturbed by node 2: %v, members %+v", last[one].Fatal, one.manager.Status(1).Members)
	}
}
