package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/wiring"
)

// Release 0.7 ignores the UUID of a BMC, and all replicas must choose the same fence method.
func TestRedfishUUIDNeedsItsProtocol(t *testing.T) {
	m, err := New(`<cluster name="a" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/>
<clusternode name="n2" nodeid="2"><fence><method name="power"><device name="bmc"/></method></fence></clusternode></clusternodes>
<fencedevices><fencedevice name="bmc" agent="fence_redfish" ip="192.0.2.1"/></fencedevices></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	victim, id := m.conf.Nodes[1], cluster.Identity{UUID: "00112233445566778899aabbccddeeff"}
	m.node(1).Audit = &cluster.Audit{Host: id, BMCs: map[string]cluster.Identity{wiring.PowerMethods(m.conf, victim)[0].Wiring: id}}
	for i, want := range []string{"", "fence device bmc of n2 belongs to n1"} {
		m.protocol = featureRedfishUUID - 1 + i
		if got := m.Miswired(2, victim.Fence[0]); got != want {
			t.Errorf("protocol %d: %q; want %q", m.protocol, got, want)
		}
	}
}
