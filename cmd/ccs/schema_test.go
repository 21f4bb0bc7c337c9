package main

import (
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

// ccs accepts every attribute of cluster.conf(5), and its schema defines every child.
func TestSchemaCoversTheRules(t *testing.T) {
	for _, r := range conf.Rules() {
		for _, a := range r.Attrs {
			if attrs := schema()[r.Element].attrs; withWord(attrs, a.Name, "") != attrs {
				t.Errorf("%s of <%s> is not accepted", a.Name, r.Element)
			}
		}
	}
	for name, r := range schema() {
		for child := range strings.FieldsSeq(r.children) {
			if _, defined := schema()[strings.TrimRight(child, "*!")]; !defined {
				t.Errorf("child %s of <%s> is not defined", child, name)
			}
		}
	}
}

// The rules of (docs/dev/rhcs/ccs.md, "Validation"), each by a file that keeps it or breaks it.
func TestValid(t *testing.T) {
	const nodes = `<clusternodes><clusternode name="n1" nodeid="1"/></clusternodes>`
	for _, tc := range []struct {
		in    string // <cluster>
		valid bool
	}{
		{nodes, true},
		{`<clusternodes/>`, true},
		{``, false},
		{nodes + nodes, false},
		{`<rm/>` + nodes + `<cman/>`, true},
		{nodes + `<cman/><cman/>`, false},
		{nodes + `<uidgid uid="a"/><uidgid gid="b"/>`, true},
		{nodes + `<bogus/>`, false},
		{nodes + `text`, false},
		{nodes + `<!-- text -->`, true},
		{`<clusternodes><clusternode name="n1"/></clusternodes>`, false},
		{`<clusternodes><clusternode name="n1" nodeid="0"/></clusternodes>`, false},
		{`<clusternodes><clusternode name="n1" nodeid="1" votes="0"/></clusternodes>`, false},
		{`<clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n1" nodeid="1"/></clusternodes>`, true},
		{`<clusternodes><clusternode name="n1" nodeid="1"><unfence/><altname name="a"/><fence/></clusternode></clusternodes>`, true},
		{`<clusternodes><clusternode name="n1" nodeid="1"><fence/><fence/></clusternode></clusternodes>`, false},
		{nodes + `<cman two_node="x" port="0" transport="udpu"/>`, true},
		{nodes + `<cman port="-1"/>`, false},
		{nodes + `<cman transport="tcp"/>`, false},
		{nodes + `<cman><multicast addr="a"/><altmulticast addr="b"/></cman>`, true},
		{nodes + `<cman><altmulticast addr="b"/><multicast addr="a"/></cman>`, false},
		{nodes + `<fencedevices><fencedevice name="d" agent="any" passwd="x" lanplus="1"/></fencedevices>`, true},
		{nodes + `<fencedevices><fencedevice name="d" agent="any" color="red"/></fencedevices>`, false},
		{nodes + `<fencedevices><fencedevice name="d"/></fencedevices>`, false},
		{nodes + `<fencedevices><fencedevice name="1" agent="a"/></fencedevices>`, false},
		{nodes + `<fencedevices><fencedevice name="d" agent="a"/><fencedevice name="d" agent="a"/></fencedevices>`, false},
		{`<clusternodes><clusternode name="n1" nodeid="1"><fence><method name="1"><device name="d"/></method></fence></clusternode></clusternodes>`, false},
		{nodes + `<quorumd><heuristic score="1"/></quorumd>`, false},
		{nodes + `<rm log_level="x"/>`, false},
		{nodes + `<rm><vm name="a"/><service name="s"/><vm name="b" domain="none"/><failoverdomains/></rm>`, true},
		{nodes + `<rm><vm name="a" no_kill="1"/></rm>`, true},
		{nodes + `<totem token_retransmit="500"/>`, true},
		{nodes + `<rm><resources><fs name="f" use_findmnt="off"/><nfsserver name="n" statdport="1"/></resources></rm>`, true},
		{nodes + `<rm><vm domain="d"/></rm>`, false},
		{nodes + `<rm><service name="s"><ip ref="x"><fs name="f" __independent_subtree="1"/><action name="status" interval="5"/></ip></service></rm>`, true},
		{nodes + `<rm><service name="s"><ip monitor_link="1"/></service></rm>`, false},
		{nodes + `<rm><service name="s"><teapot name="t"/></service></rm>`, false},
		{nodes + `<rm><resource-defaults><ip monitor_link="1"/></resource-defaults></rm>`, true},
		{nodes + `<rm><events><event name="e" class="node">text</event></events></rm>`, true},
		{nodes + `<rm max_starts="9"/>`, true}, // Fangnetz's own
	} {
		root, err := parse(`<cluster name="a" config_version="x">` + tc.in + `</cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		if schema().valid(root) != tc.valid {
			t.Errorf("%s is valid: %v", tc.in, !tc.valid)
		}
	}
	for _, root := range []string{`<cluster name="a">`, `<cluster config_version="1">`, `<cluster name="a" config_version="1" color="b">`} {
		if e, err := parse(root + nodes + `</cluster>`); err != nil || schema().valid(e) {
			t.Errorf("%s is valid: %v", strings.TrimSuffix(root, ">"), err)
		}
	}
}
