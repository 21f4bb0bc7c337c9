package rgmanager

import (
	"fmt"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// formedPair returns a two_node cluster in which node `owner` runs a VM, or none if that is 0. The other arguments
// are the nodes' fence methods.
func formedPair(t *testing.T, owner cluster.NodeID, fence1, fence2 string) *Manager {
	m, err := New(fmt.Sprintf(`<cluster name="c" config_version="1"><cman two_node="1" expected_votes="1" stale_state="wait"/><clusternodes>
<clusternode name="node1" nodeid="1"><fence>%s</fence></clusternode><clusternode name="node2" nodeid="2"><fence>%s</fence></clusternode></clusternodes>
<fencedevices><fencedevice name="bmc" agent="fence_ipmilan"/><fencedevice name="kdump" agent="fence_kdump"/></fencedevices>
<rm><vm name="a" autostart="0"/></rm></cluster>`, fence1, fence2))
	if err != nil {
		t.Fatal(err)
	}
	view := View{Ring: cluster.RingID{Node: 1, Seq: 4}, Online: cluster.NodeIDs{1, 2}, Members: []Member{{Node: 1}, {Node: 2}}, Quorate: true, Protocol: NewestProtocol}
	for _, p := range actionsOf[Probe](m.Step(view)) {
		probed := Probed{Op: p.Op, Node: p.On}
		if p.On == owner {
			probed.Running = []string{"vm:a"}
		}
		m.Step(probed)
	}
	return m
}

func powerMethod(delay int) string {
	return fmt.Sprintf(`<method name="power"><device name="bmc" delay="%d"/></method>`, delay)
}

// alone returns the view in which a node has lost its peer.
func alone(m *Manager, id cluster.NodeID) View {
	return View{Ring: cluster.RingID{Node: id, Seq: 8}, Online: cluster.NodeIDs{id}, Members: []Member{m.Member(id)}, Quorate: true,
		Left: []cluster.Departure{{Node: 3 - id, Reason: cluster.NodeDown}}}
}

func TestLoserOfASplitWaits(t *testing.T) {
	const kdump = `<method name="kdump"><device name="kdump"/></method>`
	plain := powerMethod(0)
	for _, tt := range []struct {
		name           string
		owner          cluster.NodeID
		drained        cluster.NodeIDs
		fence1, fence2 string
		want           [2]time.Duration // seconds that node1 and node2 wait
	}{
		{"a tie", 0, nil, plain, plain, [2]time.Duration{0, 5}},
		{"node2 has the guest", 2, nil, plain, plain, [2]time.Duration{5, 0}},
		{"equal delays choose nobody", 2, nil, powerMethod(7), powerMethod(7), [2]time.Duration{5, 0}},
		{"a delay chooses node1", 2, nil, powerMethod(2), plain, [2]time.Duration{0, 0}},
		{"a delay behind kdump", 2, nil, kdump + powerMethod(5), kdump + plain, [2]time.Duration{0, 0}},
		{"a drained node with the guest", 1, cluster.NodeIDs{1}, plain, plain, [2]time.Duration{5, 0}},
		{"the chosen winner is drained", 2, cluster.NodeIDs{1}, powerMethod(15), plain, [2]time.Duration{20, 0}},
		{"the chosen loser is drained", 1, cluster.NodeIDs{2}, powerMethod(15), plain, [2]time.Duration{0, 0}},
		{"both are drained", 2, cluster.NodeIDs{1, 2}, plain, plain, [2]time.Duration{5, 0}},
		{"the peer cannot fence node1", 2, nil, "", plain, [2]time.Duration{0, 0}},
	} {
		for i, want := range tt.want {
			m, id := formedPair(t, tt.owner, tt.fence1, tt.fence2), cluster.NodeID(i+1)
			for _, drained := range tt.drained {
				m.node(drained).Drained = true
			}
			fences := len(actionsOf[Fence](m.Step(alone(m, id)))) > 0
			var got time.Duration
			for _, w := range m.Timers {
				if w.Purpose == fenceTimer {
					got = w.For
				}
			}
			if got != want*time.Second || fences != (want == 0) {
				t.Errorf("%s: node%d waits %v, fences at once: %v; want %v", tt.name, id, got, fences, want*time.Second)
			}
		}
	}
}
