package conf

import (
	"strings"
	"testing"
)

func TestAdvice(t *testing.T) {
	const hand = `<cluster name="a" config_version="1"><totem token="3000" secauth="off"/><cman two_node="1"/><clusternodes>
<clusternode name="n1" nodeid="1"><fence><method name="1"><device name="h"/></method></fence></clusternode>
<clusternode name="n2" nodeid="2"><fence><method name="1"><device name="d"/></method><method name="2"><device name="h"/></method></fence></clusternode>
</clusternodes><fencedevices><fencedevice name="h" agent="/sbin/fence_manual"/><fencedevice name="d" agent="fence_x"/></fencedevices></cluster>`
	for _, c := range []struct{ fact, from, to, want string }{
		{"one node is in the hand of a person", "", "", `c:2:1: advice: clusternode "n1" has only fence_manual: if it fails, its services stay down until an administrator runs fence_ack_manual`},
		{"each has an agent", `<device name="h"/></method></fence></clusternode>
<clusternode name="n2"`, `<device name="d"/></method></fence></clusternode>
<clusternode name="n2"`, ""},
		{"a person before an agent", `<device name="h"/></method></fence>`, `<device name="h"/></method><method name="2"><device name="d"/></method></fence>`,
			`c:2:1: advice: clusternode "n1" has fence methods after fence_manual: they are never tried; put fence_manual last`},
		{"two nodes without two_node", `<cman two_node="1"/>`, "", `c:1:73: advice: the cluster has two nodes and two_node is not set: if one node fails, the other loses quorum`},
		{"the default token", ` token="3000"`, "", `c:1:38: advice: detecting a failed node takes 10s; <totem token="3000"/> gives faster failover`},
		{"a token that a busy host misses", `token="3000"`, `token="200"`, `c:1:45: warning: token 200: a node that is merely busy for that long is declared failed and fenced; expected at least 1000`},
		{"a machine that cannot migrate", `<clusternodes>`, `<rm><vm name="w" migrate_options="--copy-storage-all"/></rm><clusternodes>`,
			`c:1:97: warning: vm:w: migrate_options: "--copy-storage-all" is not supported`},
	} {
		t.Run(c.fact, func(t *testing.T) {
			d, err := Parse("c", []byte(strings.Replace(hand, c.from, c.to, 1)))
			if err != nil {
				t.Fatal(err)
			}
			got, _, _ := strings.Cut(d.Advice().Error(), "\n")
			if got != c.want {
				t.Errorf("Advice() = %q; want %q", got, c.want)
			}
		})
	}
}

func TestExposure(t *testing.T) {
	const second = `<clusternode name="n2" nodeid="2"/>`
	for _, c := range []struct {
		fact, cman, totem, second string
		found, waits              bool
		want                      string
	}{
		{"not encrypted", "", ` secauth="off"`, second, false, false, "cluster traffic is neither authenticated nor encrypted"},
		{"not encrypted, whatever file there is", "", ` secauth="off"`, second, true, false, "cluster traffic is neither authenticated nor encrypted"},
		{"the name is the key", "", "", second, false, false, "the corosync key is derived from the cluster name"},
		{"a key was made", "", "", second, true, false, ""},
		{"a key waits", "", "", second, false, true, "the new corosync key is not active until all nodes have been stopped"},
		{"another key waits", "", "", second, true, true, ""},
		{"a key file", ` keyfile="/k"`, "", second, false, false, ""},
		{"a key file of totem", "", ` keyfile="/k"`, second, false, false, ""},
		{"one node", "", "", "", false, false, ""},
	} {
		d, err := Parse("c", []byte(`<cluster name="a" config_version="1"><cman`+c.cman+`/><totem`+c.totem+`/><clusternodes><clusternode name="n1" nodeid="1"/>`+c.second+`</clusternodes></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		config, _ := d.Config()
		if got := config.Exposure(c.found, c.waits); c.want == "" && got != "" || !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q; want %q", c.fact, got, c.want)
		}
	}
}

// What cannot be pushed is what no node can start from, and a nameless quorum disk or a version
// that is too high: a node whose file has one starts.
func TestPushable(t *testing.T) {
	for _, c := range []struct {
		fact, text string
		want       bool
	}{
		{"two good nodes", two(""), true},
		{"an odd one", strings.Replace(two(""), "<cluster", `<cluster colour="red"`, 1), true},
		{"a nameless quorum disk", strings.Replace(two(""), "<clusternodes>", `<quorumd votes="1"/><clusternodes>`, 1), false},
		{"the highest version", strings.Replace(two(""), `config_version="1"`, `config_version="2147483646"`, 1), true},
		{"a version above", strings.Replace(two(""), `config_version="1"`, `config_version="2147483647"`, 1), false},
		{"a time as version", strings.Replace(two(""), `config_version="1"`, `config_version="202612181638"`, 1), false},
		{"no name", `<cluster config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes></cluster>`, false},
		{"a long name", `<cluster name="abcdefghijklmnop" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes></cluster>`, false},
		{"no clusternodes", `<cluster name="a" config_version="1"/>`, false},
		{"no clusternode", `<cluster name="a" config_version="1"><clusternodes/></cluster>`, false},
		{"a nameless clusternode alone", `<cluster name="a" config_version="1"><clusternodes><clusternode nodeid="1"/></clusternodes></cluster>`, false},
		{"no nodeid", `<cluster name="a" config_version="1"><clusternodes><clusternode name="n"/><clusternode name="m" nodeid="1"/></clusternodes></cluster>`, false},
		{"one id twice", strings.Replace(two(""), `nodeid="2"`, `nodeid="1"`, 1), false},
		{"256 votes", strings.Replace(two(""), `nodeid="2"`, `nodeid="2" votes="256"`, 1), false},
		{"an unknown transport", strings.Replace(two(""), "<clusternodes>", `<cman transport="tcp"/><clusternodes>`, 1), false},
		{"two_node for one", `<cluster name="a" config_version="1"><cman two_node="1"/><clusternodes><clusternode name="n" nodeid="1"/></clusternodes></cluster>`, false},
		{"two_node with two votes", strings.Replace(strings.Replace(two(""), `nodeid="2"`, `nodeid="2" votes="2"`, 1), "<clusternodes>", `<cman two_node="1"/><clusternodes>`, 1), false},
	} {
		t.Run(c.fact, func(t *testing.T) {
			d, err := Parse("c", []byte(c.text))
			if err != nil {
				t.Fatal(err)
			}
			config, faults := d.Config()
			if faults.Pushable() != c.want {
				t.Errorf("Pushable() = %v; want %v; faults:\n%v", !c.want, c.want, faults)
			}
			if can := config.Runnable() == nil && len(faults.Errors()) == 0; can != (c.want || strings.Contains("a nameless quorum disk, a version above, a time as version", c.fact)) {
				t.Errorf("cmand takes it: %v; want %v", can, c.want)
			}
		})
	}
}
