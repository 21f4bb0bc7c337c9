package cluster

import "testing"

func TestLeaveNotice(t *testing.T) {
	services := []Service{{Name: "vm:a", Owner: 1}, {Name: "vm:b", Owner: 2}, {Name: "vm:frozen", Owner: 1, Flags: Frozen}, {Name: "vm:off"}}
	for _, c := range []struct {
		id            NodeID
		needed, peers bool
		want          string
	}{
		{3, false, true, ""},
		{1, false, true, "These services will be stopped on n1, and restarted on another node where possible: vm:a"},
		{1, false, false, "These services will be stopped on n1, and no other node will start them now: vm:a"},
		{2, true, true, "Without n2 the cluster has no quorum. These services will be stopped until enough nodes return: vm:a, vm:b, vm:frozen"},
	} {
		st := Status{Services: services}
		for id := NodeID(1); id <= 3; id++ {
			st.Members = append(st.Members, Member{ID: id, Name: "n" + id.String(), Manager: c.peers || id == c.id, NeededForQuorum: c.needed})
		}
		if got := st.LeaveNotice(c.id); got != c.want {
			t.Errorf("LeaveNotice(%d) = %q; want %q", c.id, got, c.want)
		}
	}
}

func TestLeaveNoticeOfMigrations(t *testing.T) {
	st := Status{Manager: Manager{StopMigrates: true}, Services: []Service{{Name: "vm:a", Owner: 1}},
		Members: []Member{{ID: 1, Name: "n1", Manager: true}, {ID: 2, Name: "n2", Manager: true}}}
	want := "These services will leave n1. VMs migrate if they can; the rest are stopped, and restarted on another node where possible: vm:a"
	if got := st.LeaveNotice(1); got != want {
		t.Errorf("LeaveNotice(1) = %q; want %q", got, want)
	}
}

func TestStopAllNotice(t *testing.T) {
	st := Status{
		Services: []Service{{Name: "vm:a", Owner: 1}, {Name: "vm:b", Owner: 1, Flags: Frozen}, {Name: "vm:off"}},
		Members:  []Member{{Name: "n1"}, {Name: "n2", Capacity: &Capacity{Unmanaged: []Guest{{Name: "c", Running: true}, {Name: "d"}}}}},
	}
	want := "These services will be stopped until the cluster starts again: vm:a\n" +
		"These keep running; shut them down before you cut the power: vm:b (frozen), c (unmanaged, on n2)\n"
	if got := st.StopAllNotice(); got != want {
		t.Errorf("StopAllNotice() = %q; want %q", got, want)
	}
}

func TestStopAllNoticeNamesUnreachedNodes(t *testing.T) {
	st := Status{
		Members: []Member{{Name: "up", ID: 1, Configured: true, Manager: true}, {Name: "failed", ID: 2, Configured: true},
			{Name: "left", ID: 3, Configured: true}, {Name: "/dev/qdisk", Configured: true, QuorumDevice: true}},
		Fencing: []Fencing{{Node: 2}},
	}
	const unfenced = "These nodes are not fenced and may still run services; verify that they are off before you power off storage: failed\n"
	if got, want := st.StopAllNotice(), unfenced+"These nodes are not in the cluster; check them for running guests: left\n"; got != want {
		t.Errorf("StopAllNotice() = %q; want %q", got, want)
	}
	st.Manager.Stopping = true // nodes leave one by one
	if got := st.StopAllNotice(); got != unfenced {
		t.Errorf("during the stop, StopAllNotice() = %q; want %q", got, unfenced)
	}
}
