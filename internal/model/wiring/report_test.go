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
		{`ip="x"`, tests{m.Wiring: {At: 1}, m.FailureKey(): failed}, 1},
		{`ip="x"`, tests{m.Wiring: {At: 3}, m.FailureKey(): failed}, 0},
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
