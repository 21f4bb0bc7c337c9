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
	if result != cluster.Success || len(preview.Warnings) != 1 || !strings.Contains(preview.Warnings[0], "test: this unmanaged guest") {
		t.Errorf("preview = %v, %+v", result, preview)
	}
}
