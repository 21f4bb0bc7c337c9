package rgmanager

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestDrainNamesUnmanagedGuests(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	m.LoadState(cluster.Status{Quorate: true, Members: []cluster.Member{{ID: 1, Online: true, Manager: true}}})
	m.Step(Measured{Node: 1, Measurement: Measurement{Host: &HostSize{Unmanaged: []cluster.Guest{{Name: "off"}, {Name: "test", Running: true}}}}})
	for verb, want := range map[cluster.Verb]string{
		cluster.Drain:   "without node1 the cluster would have no quorum\ntest: this unmanaged guest keeps running on node1, and a reboot would stop it",
		cluster.Undrain: "",
	} {
		if result, _, run := m.Try(Request{ID: "1", From: 1, Verb: verb, Target: 1}, nil); result != cluster.Success || run.Problem != want {
			t.Errorf("%s = %v, %q; want Success, %q", verb, result, run.Problem, want)
		}
	}
}

func TestRebootPreviewNamesUnmanagedGuests(t *testing.T) {
	m := large(t, 3, 0)
	m.Step(Measured{Node: 2, Measurement: Measurement{Host: &HostSize{Unmanaged: []cluster.Guest{{Name: "test", Running: true}}}}})
	result, preview := m.TryReboot(RebootRequest{ID: "1", From: 1, All: true, Options: cluster.RebootOptions{StopVMs: true}}, map[cluster.NodeID]cluster.RebootFacts{}, nil)
	if result != cluster.Success || strings.Count(strings.Join(preview.Warnings, "\n"), "test: this unmanaged guest") != 1 {
		t.Errorf("preview = %v, %+v", result, preview)
	}
}

func TestRebootPreviewOfSuspendedGuest(t *testing.T) {
	for _, c := range []struct {
		nodes  []cluster.NodeID
		result cluster.Result
		want   []string
	}{
		{[]cluster.NodeID{1}, cluster.Success, []string{"vm:web cannot return, and stays on node2", "if node2 fails while node1 runs its hooks"}},
		{[]cluster.NodeID{1, 2}, cluster.Failure, []string{"would stop at node2", "virsh resume web"}},
	} {
		m, err := New(`<cluster name="c" config_version="1"><cman two_node="1" expected_votes="1"/><clusternodes>
			<clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes><rm><vm name="web"/></rm></cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		m.LoadState(cluster.Status{Quorate: true,
			Members:  []cluster.Member{{ID: 1, Online: true, Manager: true}, {ID: 2, Online: true, Manager: true}},
			Services: []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 1}}})
		m.node(1).BootID, m.node(2).BootID = "one", "two"
		m.Step(Impaired{Node: 1, Service: "vm:web", Op: m.Services["vm:web"].LastOp, Fault: cluster.FaultSuspended})
		result, preview := m.TryReboot(RebootRequest{ID: "1", From: 1, Nodes: c.nodes}, map[cluster.NodeID]cluster.RebootFacts{}, nil)
		text := strings.Join(append(preview.Warnings, preview.Problem), "\n")
		for _, want := range c.want {
			if result != c.result || !strings.Contains(text, want) {
				t.Errorf("preview of %v = %v, %q; want %v, %q", c.nodes, result, text, c.result, want)
			}
		}
	}
}
