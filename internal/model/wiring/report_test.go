package wiring

import (
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func TestVerdictOutlastsSpelling(t *testing.T) {
	pair := func(attributes string) *conf.Config {
		doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><clusternodes><clusternode name="a" nodeid="1"><fence><method name="1">
<device name="bmc"/></method></fence></clusternode><clusternode name="b" nodeid="2"/></clusternodes>
<fencedevices><fencedevice name="bmc" agent="fence_ipmilan" `+attributes+`/></fencedevices></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		c, _ := doc.Config()
		return c
	}
	tested := pair(`ip="x"`)
	m := PowerMethods(tested, tested.Nodes[0])[0]
	type tests = map[string]cluster.FenceTest
	failed := cluster.FenceTest{At: 2, Problem: "no"}
	for _, c := range []struct {
		attributes string
		tests      tests
		defects    int
	}{
		{`ipaddr="x" ipport="623"`, tests{m.Wiring: failed}, 1},
		{`ip="x" ipport="624"`, tests{m.Wiring: failed}, 0},
		{`ip="x"`, tests{m.Wiring: {At: 1}, Results{}.FailureKey(conf.Node{}, m): failed}, 1},
		{`ip="x"`, tests{m.Wiring: {At: 3}, Results{}.FailureKey(conf.Node{}, m): failed}, 0},
		{`ip="x" privlvl="USER"`, tests{m.Wiring: {At: 1}}, 1},
		{`ip="x" privlvl="operator"`, nil, 0},
	} {
		var report cluster.Protection
		Results{1: {}, 2: {Tests: c.tests}}.Complete(pair(c.attributes), &report)
		if len(report.Defects) != c.defects {
			t.Errorf("%+v: %v", c, report.Defects)
		}
	}
}

// The identity of a BMC shows whose it is. Only an IPMI login also shows that the account may switch the power.
func TestOnlyARealTestProvesThePrivilege(t *testing.T) {
	for agent, wantUnproven := range map[string]bool{"fence_ipmilan": false, "/usr/sbin/fence_idrac": false, "fence_redfish": true, "fence_ilo5_ssh": true} {
		doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><clusternodes><clusternode name="a" nodeid="1"><fence><method name="1">
<device name="bmc"/></method></fence></clusternode><clusternode name="b" nodeid="2"/></clusternodes>
<fencedevices><fencedevice name="bmc" agent="`+agent+`" ip="192.0.2.1"/></fencedevices></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		c, _ := doc.Config()
		key, id := PowerMethods(c, c.Nodes[0])[0].Wiring, cluster.Identity{Address: "192.0.2.1"}
		for _, tests := range []map[string]cluster.FenceTest{nil, {key: {At: 1}}} {
			var report cluster.Protection
			Results{1: {Host: id}, 2: {BMCs: map[string]cluster.Identity{key: id}, Tests: tests}}.Complete(c, &report)
			if want := wantUnproven && tests == nil; (len(report.FenceUnproven) > 0) != want || len(report.Defects) > 0 {
				t.Errorf("%s with the tests %v: %+v; want no defect, and unproven = %v", agent, tests, report, want)
			}
		}
	}
}
