package doctor

import (
	"testing"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

func TestCompare(t *testing.T) {
	type facts = map[string]map[string]string
	ahead, right := int64(-61500), int64(12)
	for fact, tc := range map[string]struct {
		one, two facts
		want     string // empty: nothing
	}{
		"all alike":            {facts{"release": {"cmand": "1"}, "mtu": {"link 0": "1500"}}, facts{"release": {"cmand": "1"}, "mtu": {"link 0": "1500"}}, ""},
		"releases":             {facts{"release": {"cmand": "1"}}, facts{"release": {"cmand": "2"}}, "warning release cmand (n1 1; n2 2)"},
		"addresses":            {facts{"address": {"n1": "10.0.0.1"}}, facts{"address": {"n1": "10.0.0.9"}}, "error address n1 resolves to different addresses"},
		"versions":             {facts{"configuration": {"config_version": "7"}, "text": {"version 7": "a"}}, facts{"configuration": {"config_version": "8"}, "text": {"version 8": "b"}}, "error configuration config_version n1 7; n2 8"},
		"texts":                {facts{"text": {"version 7": "a"}}, facts{"text": {"version 7": "b"}}, "warning text version 7 differs"},
		"keys":                 {facts{"ring key": {"key": ""}}, facts{"ring key": {"key": "b"}}, "error ring key (n1; n2)"},
		"MTUs":                 {facts{"mtu": {"link 0": "1500"}}, facts{"mtu": {"link 0": "9000"}}, "warning mtu link 0: n1 1500; n2 9000"},
		"disks":                {facts{"disk": {"/dev/vg/lv": "a"}}, facts{"disk": {"/dev/vg/lv": "b"}}, "error disk /dev/vg/lv is not the same disk"},
		"iSCSI here alone":     {facts{"iscsi": {"iqn.x": ""}}, facts{}, "warning iscsi iqn.x exists on n1 but not on n2"},
		"a volume group":       {facts{"volume group": {"u": "vg"}}, facts{"volume group": {"u": "vg"}}, "warning lvm n1, n2 share volume group vg"},
		"volume groups of one": {facts{"volume group": {"u": "vg"}}, facts{"volume group": {"w": "vg"}}, ""},
	} {
		got := Compare([]cluster.Examination{{Node: "n1", Facts: tc.one}, {Node: "n2", Facts: tc.two}})
		if tc.want == "" && len(got) > 0 || tc.want != "" && (len(got) != 1 || !found(got, tc.want)) {
			t.Errorf("%s: %+v; want %q", fact, got, tc.want)
		}
	}
	got := WithAlarms(nil, alarm.Facts{Status: cluster.Status{Lasting: []string{}, Members: []cluster.Member{{Name: "n1", ClockOffset: &ahead}, {Name: "n2", ClockOffset: &right}}}})
	if len(got) != 1 || got[0].Node != "n1" || !found(got, "warning clocks by -1m1.5s") {
		t.Errorf("a clock: %+v", got)
	}
}
