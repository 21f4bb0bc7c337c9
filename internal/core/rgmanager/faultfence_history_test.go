package rgmanager

import (
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestEvictionRecordsTheOtherGuests(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/>
		<clusternode name="node2" nodeid="2"/></clusternodes><rm><vm name="a"/><vm name="b"/><vm name="c"/></rm></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	m.LoadState(cluster.Status{Quorate: true, Members: []cluster.Member{{ID: 1, Online: true, Manager: true}, {ID: 2, Online: true, Manager: true}},
		Services: []cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1}, {Name: "vm:b", State: cluster.Started, Owner: 1}, {Name: "vm:c", State: cluster.Started, Owner: 2}}})
	m.node(1).PendingEviction = &pendingEviction{For: "vm:a"}
	m.evict(1)
	var got []string
	for _, a := range m.actions {
		if h, ok := a.(History); ok && h.Entry.What == "destroy" {
			got = append(got, h.Entry.Service)
		}
	}
	if want := []string{"vm:b"}; !slices.Equal(got, want) {
		t.Errorf("the history names %q; want %q", got, want)
	}
}
