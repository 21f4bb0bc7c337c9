package rgmanager

import (
	"fmt"
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
)

// twoMembers returns a manager and a function that gives it a view of both nodes under a protocol.
func twoMembers(t *testing.T, fence, rest string) (*Manager, func(protocol int) []Action) {
	m, err := New(fmt.Sprintf(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1">%s</clusternode>
<clusternode name="node2" nodeid="2">%[1]s</clusternode></clusternodes>%s</cluster>`, fence, rest))
	if err != nil {
		t.Fatal(err)
	}
	return m, func(protocol int) []Action {
		members := []Member{{Node: 1, Incarnation: m.node(1).Incarnation}, {Node: 2, Incarnation: m.node(2).Incarnation}}
		return m.Step(View{Online: cluster.NodeIDs{1, 2}, Members: members, Quorate: true, Protocol: protocol})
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

func TestVMsUnknownBesideOlderMembers(t *testing.T) {
	const rm = `<rm><service name="s" autostart="0"/><vm name="a"/></rm>`
	_, view := twoMembers(t, "", rm)
	if probes := actionsOf[Probe](view(OldestProtocol)); len(probes) != 2 || probes[0].VMsOptional {
		t.Errorf("probes under the old protocol = %+v; want two that require the VMs", probes)
	}

	m, view := twoMembers(t, "", rm)
	probes := actionsOf[Probe](view(NewestProtocol))
	again := actionsOf[Probe](m.Step(Probed{Op: probes[0].Op, Node: 1, VMsUnknown: true}))
	actions := slices.Concat(m.Step(Probed{Op: probes[1].Op, Node: 2}), view(OldestProtocol))
	if s := m.Services["vm:a"]; len(again) != 1 || !s.MayRun.Has(1) || len(actionsOf[Start](actions)) > 0 {
		t.Fatalf("after a downgrade: probes %v, MayRun %v, actions %v; want node1 probed again and still suspected", again, s.MayRun, actions)
	}
	if m.Step(Probed{Op: again[0].Op, Node: 1}); m.Services["vm:a"].MayRun.Has(1) && m.Services["vm:a"].Job == nil {
		t.Error("the late answer of node1 is ignored")
	}
}

func TestImpliedUnfenceWaitsForTheUpgrade(t *testing.T) {
	_, view := twoMembers(t, `<fence><method name="1"><device name="san"/></method></fence>`, `<fencedevices><fencedevice name="san" agent="fence_scsi"/></fencedevices>`)
	for _, step := range []struct{ protocol, want int }{{OldestProtocol, 0}, {NewestProtocol, 2}, {NewestProtocol, 0}} {
		if got := actionsOf[Unfence](view(step.protocol)); len(got) != step.want {
			t.Errorf("protocol %d: %v; want %d nodes to unfence", step.protocol, got, step.want)
		}
	}
}
