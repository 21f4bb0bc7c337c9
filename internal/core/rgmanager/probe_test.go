package rgmanager

import (
	"fmt"
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
)

// twoMembers returns a manager and a function that gives it a view of both nodes.
func twoMembers(t *testing.T, fence, rest string) (*Manager, func() []Action) {
	m, err := New(fmt.Sprintf(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1">%s</clusternode>
<clusternode name="node2" nodeid="2">%[1]s</clusternode></clusternodes>%s</cluster>`, fence, rest))
	if err != nil {
		t.Fatal(err)
	}
	return m, func() []Action {
		members := []Member{{Node: 1, Incarnation: m.node(1).Incarnation}, {Node: 2, Incarnation: m.node(2).Incarnation}}
		return m.Step(View{Online: cluster.NodeIDs{1, 2}, Members: members, Quorate: true})
	}
}

func actionsOf[A Action](actions []Action) (found []A) {
	for _, a := range actions {
		if a, ok := a.(A); ok {
			found = append(found, a)
		}
	}
	return found
}

func TestLateLibvirtKeepsNodeSuspected(t *testing.T) {
	m, view := twoMembers(t, "", `<rm><service name="s" autostart="0"/><vm name="a"/></rm>`)
	probes := actionsOf[Probe](view())
	again := actionsOf[Probe](m.Step(Probed{Op: probes[0].Op, Node: 1, VMsUnknown: true}))
	actions := slices.Concat(m.Step(Probed{Op: probes[1].Op, Node: 2}), view())
	if s := m.Services["vm:a"]; len(again) != 1 || !s.MayRun.Has(1) || len(actionsOf[Start](actions)) > 0 {
		t.Fatalf("probes %v, MayRun %v, actions %v; want node1 probed again and still suspected", again, s.MayRun, actions)
	}
	if m.Step(Probed{Op: again[0].Op, Node: 1}); m.Services["vm:a"].MayRun.Has(1) && m.Services["vm:a"].Job == nil {
		t.Error("the late answer of node1 is ignored")
	}
}

func TestImpliedUnfenceRunsOnce(t *testing.T) {
	_, view := twoMembers(t, `<fence><method name="1"><device name="san"/></method></fence>`, `<fencedevices><fencedevice name="san" agent="fence_scsi"/></fencedevices>`)
	for i, want := range []int{2, 0} {
		if got := actionsOf[Unfence](view()); len(got) != want {
			t.Errorf("view %d: %v; want %d nodes to unfence", i+1, got, want)
		}
	}
}
