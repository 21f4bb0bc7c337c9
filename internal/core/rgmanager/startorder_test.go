package rgmanager_test

import (
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// orderedPair plays commands, separated by semicolons, in a cluster of two nodes.
func orderedPair(t *testing.T, rm, commands string) *rgmanager.Manager {
	t.Helper()
	w, err := scenario.New(`<cluster name="c" config_version="1"><cman two_node="1" expected_votes="1"/><clusternodes>
<clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes>` + rm + `</cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(line)
		if _, err := w.Do(scenario.Command{Verb: words[0], Args: words[1:]}, ""); err != nil {
			t.Fatal(err)
		}
	}
	return w.Manager()
}

func TestDryRunShowsTheStartOrder(t *testing.T) {
	m := orderedPair(t, `<rm><vm name="dc" ready="agent" ready_delay="9"/><service name="s" after="vm:dc"/></rm>`,
		"up node1 node2; settle; hold ready; restart dc")
	result, _, plan := m.Try(rgmanager.Request{ID: "dry", From: 1, Verb: cluster.Drain, Target: 2}, nil)
	want := []string{"stop service:s on node2", "service:s waits for vm:dc", "start service:s on node1"}
	if result != cluster.Success || !slices.Equal(plan.Steps, want) {
		t.Errorf("the drain: %v, %q; want %q", result, plan.Steps, want)
	}
}

func TestWaitingVMHoldsItsMemory(t *testing.T) {
	st := orderedPair(t, `<rm placement="memory" memory_reserve="0"><vm name="dc" ready="agent"/><vm name="db" after="vm:dc"/><vm name="late" priority="1"/></rm>`,
		"memory node1 4G; memory node2 4G; memory dc 3G; memory db 3G; memory late 3G; hold ready; up node1 node2; pause db").Status(1)
	if len(st.Service("vm:db").WaitsFor) == 0 || !st.Service("vm:late").AwaitsCapacity {
		t.Errorf("want db to wait, and late to lack memory: %+v", st.Services)
	}
}
