package confcheck

import (
	"context"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func document(t *testing.T, version, resources string) *conf.Document {
	t.Helper()
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="`+version+`"><clusternodes><clusternode name="n1" nodeid="1"/></clusternodes>`+
		`<rm><service name="s">`+resources+`</service></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

// A new invalid value blocks an update. One that is already active neither blocks other
// changes nor keeps cmand from starting.
func TestInvalidValues(t *testing.T) {
	for value, resource := range map[string]string{
		"192.0.2.511":  `<ip address="192.0.2.511"/>`,
		"192.0.2.5/33": `<ip address="192.0.2.5/33"/>`,
		"ext9":         `<fs name="a" device="/dev/a" mountpoint="/a" fstype="ext9"/>`,
		"srv/a":        `<fs name="a" device="/dev/a" mountpoint="srv/a" fstype="ext4"/>`,
	} {
		next := document(t, "2", resource)
		for _, active := range []*conf.Document{nil, document(t, "1", "")} {
			if findings, _ := Remote.Check(t.Context(), Proposal{Next: next, Active: active}); !strings.Contains(findings.Blocking().Error(), value) {
				t.Errorf("%s is accepted: %v", resource, findings)
			}
		}
		findings, _ := Remote.Check(t.Context(), Proposal{Next: next, Active: document(t, "1", resource)})
		if !findings.Pushable() || !strings.Contains(findings.Error(), value) {
			t.Errorf("%s, already active: %v; want a warning", resource, findings)
		}
		if c, faults := next.Config(); faults.Errors() != nil || c.Runnable() != nil {
			t.Errorf("cmand would not start with %s: %v, %v", resource, faults, c.Runnable())
		}
	}
}

// A stricter release must not block updates of a file that an earlier one accepted.
func TestActiveFaultIsAWarning(t *testing.T) {
	const scsi = `<fence><method name="1"><device name="s" key="1"/></method></fence><unfence><device name="s" key="1" action="on"/></unfence>`
	file := func(version, node, body string) *conf.Document {
		doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="`+version+`"><clusternodes><clusternode name="n1" nodeid="1">`+node+
			`</clusternode><clusternode name="n2" nodeid="2">`+node+`</clusternode></clusternodes>`+body+`</cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		return doc
	}
	h := ThisHost(t.TempDir())
	h.Defined, h.Fence.Path = nil, t.TempDir()
	h.Resolve = func(_ context.Context, name string) ([]string, error) { return []string{"192.0.2." + name[1:]}, nil }
	for _, tt := range []struct{ node, body, fault string }{
		{"", `<dlm enable_fencing="0"/>`, "enable_fencing"},
		{"", `<totem secauth="disabled"/>`, "secauth"},
		{"", `<rm><service name="a&#9;b"/></rm>`, "control character"},
		{scsi, `<fencedevices><fencedevice name="s" agent="fence_scsi"/></fencedevices>`, "same SCSI key"},
	} {
		next := file("2", tt.node, tt.body)
		if findings, _ := h.Check(t.Context(), Proposal{Next: next, Active: file("1", "", "")}); !strings.Contains(findings.Blocking().Error(), tt.fault) {
			t.Errorf("%s can be introduced: %v", tt.fault, findings)
		}
		findings, effects := h.Check(t.Context(), Proposal{Next: next, Active: file("1", tt.node, tt.body)})
		if !findings.Pushable() || !effects.Pushable() || !strings.Contains(findings.Error(), tt.fault) {
			t.Errorf("%s, already active: %v %v; want a warning", tt.fault, findings, effects)
		}
	}
	next := file("2", "", `<rm><service name="a&#9;b"/><service name="c&#9;d"/></rm>`)
	if findings, _ := h.Check(t.Context(), Proposal{Next: next, Active: file("1", "", `<rm><service name="a&#9;b"/></rm>`)}); len(findings.Blocking()) != 1 {
		t.Errorf("an old and a new fault: %v; want one error", findings)
	}
}

// A new <service> is stopped everywhere, unlike a new VM, and the preview says so.
func TestPreviewOfAnAddedService(t *testing.T) {
	next := document(t, "2", `</service><vm name="v" autostart="0"/><service name="t" autostart="0">`)
	_, effects := Remote.Check(t.Context(), Proposal{Next: next, Active: document(t, "1", ""), Forecast: []cluster.Impact{{Service: "service:t"}, {Service: "vm:v"}}})
	for _, want := range []string{"service:t added (its resources are stopped on every node first", "vm:v added (not started because autostart is 0; left running"} {
		if !strings.Contains(effects.Error(), want) {
			t.Errorf("the preview lacks %q:\n%v", want, effects)
		}
	}
}

// Only knet limits node IDs to 16 bits.
func TestNodeIDRange(t *testing.T) {
	for _, c := range []struct {
		settings, id string
		accepted     bool
	}{{"", "65535", true}, {"", "65536", false}, {`<cman transport="udpu"/><totem secauth="off"/>`, "70000", true}} {
		doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1">`+c.settings+
			`<clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="`+c.id+`"/></clusternodes></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		if findings, _ := Remote.Check(t.Context(), Proposal{Next: doc}); findings.Pushable() != c.accepted {
			t.Errorf("%+v: %v", c, findings)
		}
	}
}
