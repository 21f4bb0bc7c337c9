package app

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/conf"
)

// All that cluster.conf says about the ring reaches it.
func TestSettings(t *testing.T) {
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1">
<cman expected_votes="3" cluster_id="7" port="6000" keyfile="/k" transport="udpu"><multicast addr="239.1.1.1" ttl="4"/><altmulticast port="6001"/></cman>
<totem token="3000" consensus="4000" secauth="no" netmtu="1100" rrp_mode="active" window_size="300" join="x"/>
<clusternodes><clusternode name="n1" nodeid="1"><altname name="b1"/></clusternode>
<clusternode name="n2" nodeid="2" votes="2"><altname name="b2"/></clusternode></clusternodes></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	want := corosync.RingConfig{Name: "a", ID: 7, Local: 2, ExpectedVotes: 3,
		Transport: "udpu", Multicast: "239.1.1.1", TTL: 4, Port: 6000, AltPort: 6001, LinkMode: "active", MTU: 1100,
		Token: 3 * time.Second, Consensus: 4 * time.Second, KeyFile: "/k",
		Totem: []corosync.Option{{Key: "window_size", Value: 300}},
		Nodes: []corosync.Node{{Name: "n1", ID: 1, Votes: 1, Addresses: []string{"n1", "b1"}}, {Name: "n2", ID: 2, Votes: 2, Addresses: []string{"n2", "b2"}}}}
	if diff := cmp.Diff(want, ringConfig(paths{config: "/nowhere/cluster.conf"}, c, c.NodeByName("n2"))); diff != "" {
		t.Errorf("settings (-want +got):\n%s", diff)
	}
}
