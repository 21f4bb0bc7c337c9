package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestSameCPU(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/>
<clusternode name="n2" nodeid="2"/><clusternode name="n3" nodeid="3"/></clusternodes><rm><vm name="a"/></rm></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	st := cluster.Status{Quorate: true, Services: []cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1}}}
	for id := range cluster.NodeID(3) {
		st.Members = append(st.Members, cluster.Member{ID: id + 1, Online: true, Manager: true})
	}
	m.LoadState(st)
	report := func(cpus ...string) {
		for i, cpu := range cpus {
			m.healthChanged(HealthChanged{cluster.NodeID(i + 1), cluster.NodeHealth{CPU: cpu, Passthrough: []string{"vm:a"}}})
		}
	}
	want := func(fact string, node cluster.NodeID) {
		t.Helper()
		if got, _ := m.BestTarget("vm:a", cluster.NodeIDs{1}); got != node {
			t.Errorf("%s: the target is node %d; want %d", fact, got, node)
		}
	}
	report("xeon", "xeon", "")
	want("an unknown CPU", 3)
	report("xeon", "epyc", "epyc")
	want("no node with the same CPU", 3)
	report("xeon", "xeon", "epyc")
	want("one node with the same CPU", 2)
}
