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

func TestSwitches(t *testing.T) {
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><clusternodes><clusternode name="a" nodeid="1"><fence><method name="1">
<device name="bmc"/></method></fence></clusternode><clusternode name="b" nodeid="2"/></clusternodes>
<fencedevices><fencedevice name="bmc" agent="fence_ipmilan" ip="192.0.2.1"/></fencedevices></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	n := c.Nodes[0]
	m := PowerMethods(c, n)[0]
	tested := func(key, problem string) cluster.Audit {
		return cluster.Audit{Tests: map[string]cluster.FenceTest{key: {At: 1, Problem: problem}}}
	}
	sampled, replaced := cluster.Audit{BMCs: map[string]cluster.Identity{m.Wiring: {MAC: "1"}}}, cluster.Audit{Successor: "new"}
	for name, k := range map[string]struct {
		results            Results
		switches, miswired bool
	}{
		"no evidence":                       {Results{1: {}, 2: {}}, false, false},
		"a real test":                       {Results{2: tested(m.Wiring, "")}, true, false},
		"a failed test":                     {Results{2: tested(m.Wiring, "no")}, false, true},
		"the BMC's identity":                {Results{1: {Host: cluster.Identity{MAC: "1"}}, 2: sampled}, true, false},
		"a test of the former host":         {Results{1: replaced, 2: tested(m.Wiring, "")}, false, false},
		"a failed test of the former host":  {Results{1: replaced, 2: tested(m.Wiring, "no")}, false, false},
		"a test of its successor":           {Results{1: replaced, 2: tested(Results{1: replaced}.TestKey(n, m), "")}, true, false},
		"the identity of the former host's": {Results{1: {Host: cluster.Identity{MAC: "2"}, Successor: "new"}, 2: sampled}, false, true},
	} {
		proven, defect := k.results.Judge(c, n, m)
		if got := k.results.Switches(c, n, m); got != k.switches || proven != k.switches || (defect != "") != k.miswired {
			t.Errorf("%s: Switches = %v, Judge = %v, %q; want %v, and a defect: %v", name, got, proven, defect, k.switches, k.miswired)
		}
	}
}
