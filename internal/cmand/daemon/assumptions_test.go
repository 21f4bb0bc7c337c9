package daemon_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func TestProtectionNamesItsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		const bmc, pdu = `<method name="1"><device name="bmc"/></method>`, `<method name="2"><device name="pdu"/></method>`
		c.Write(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"><fence>`+bmc+`</fence></clusternode>
<clusternode name="node2" nodeid="2"><fence>`+bmc+pdu+`</fence></clusternode><clusternode name="node3" nodeid="3"/></clusternodes>
<fencedevices><fencedevice name="bmc" agent="fence_ipmilan"/><fencedevice name="pdu" agent="fence_apc"/></fencedevices>
<rm><vm name="a" autostart="0"/><vm name="b" autostart="0"/></rm></cluster>`, 1, 2, 3)
		c.Start(1, 2, 3)
		expect := func(disabled ...string) {
			t.Helper()
			c.Pass(30 * time.Second)
			got, err := c.Node(1).Protection(t.Context())
			if err != nil || !slices.Equal(got.FencedOnlyByBMC, []string{"node1"}) || !slices.Equal(got.RunningDisabled, disabled) {
				t.Errorf("Protection = %+v, %v; want node1 with only a BMC, and %q running while disabled", got, err, disabled)
			}
		}
		expect()
		startManually(c, 2)
		c.Node(2).RecheckVM("vm:a")
		expect("vm:a")
		act(t, c, 1, wire.Action{Verb: cluster.Disable, Service: "vm:a"}, cluster.Success)
		expect()
		startManually(c, 2)
		c.Node(2).RecheckVM("vm:a")
		expect("vm:a")
		c.World.Kill("a")
		c.Node(2).RecheckVM("vm:a")
		expect()
	})
}
