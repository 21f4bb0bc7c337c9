package cluster

import (
	"strings"
	"testing"
)

func TestResolveNode(t *testing.T) {
	const site = "host1-cluster.example.com host10-cluster.example.com db.east.example.com db.west.example.com web web-old 10.0.0.1"
	for typed, want := range map[string]string{
		"HOST1-cluster.example.com": "host1-cluster.example.com", "host1-cluster": "host1-cluster.example.com",
		"host1": "host1-cluster.example.com", "host1.example.com": "host1-cluster.example.com", "host10": "host10-cluster.example.com",
		"db.east": "db.east.example.com", "web": "web", "web.example.com": "web", "10.0.0.1": "10.0.0.1",
		"db": "", "host": "", "host12": "", "host1.example.org": "", "": "", "10": "", "10.0.0": "",
	} {
		if got, err := ResolveNode(strings.Fields(site), typed); got != want || (err != nil) != (want == "") {
			t.Errorf("ResolveNode(%q) = %q, %v; want %q", typed, got, err, want)
		}
	}
}

func TestResolveHost(t *testing.T) {
	for _, c := range []struct {
		nodes, typed string
		want         string // empty if the name is refused
		isIdentity   bool   // ResolveNode finds the node too
	}{
		{"node1.cluster.example.com node2.cluster.example.com", "node2.example.com", "node2.cluster.example.com", false},
		{"node1hb node2hb node22hb", "node2.example.com", "node2hb", false},
		{"node1priv node2priv", "NODE2", "node2priv", false},
		{"node1-hb.lan node2-hb.lan", "node2.example.com", "node2-hb.lan", false},
		{"alphahb betahb", "alpha.example.com", "alphahb", false},
		{"alpha_hb beta_hb", "alpha", "alpha_hb", false},
		{"node2.lan node2b.lan", "node2.example.com", "node2.lan", false},
		{"node2.lan node2.example.com", "node2.example.com", "node2.example.com", true},
		{"node2.lan node2-hb.example.com", "node2.example.com", "node2-hb.example.com", true},
		{"node1 node2", "node22", "", false},
		{"node1 node2", "node22.example.com", "", false},
		{"node1 node22", "node2.example.com", "", false},
		{"node1 node2", "node2b", "", false},
		{"node2.east.lan node2.west.lan", "node2.example.com", "", false},
		{"node2.east.lan node2.west.lan node2hb", "node2", "", false},
		{"node2a node2b", "node2", "", false},
		{"alpha beta", "al", "", false},
		{"10.0.0.1 10g", "10.0.0.2", "", false},
		{"10.0.0.1", "10.example.com", "", false},
		{"fd00::1a", "fd00::1", "", false},
		{"node1", ".example.com", "", false},
	} {
		nodes := strings.Fields(c.nodes)
		if got, err := ResolveHost(nodes, c.typed); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("ResolveHost(%v, %q) = %q, %v; want %q", nodes, c.typed, got, err, c.want)
		}
		if got, err := ResolveNode(nodes, c.typed); (err == nil) != c.isIdentity {
			t.Errorf("ResolveNode(%v, %q) = %q, %v; want success = %v", nodes, c.typed, got, err, c.isIdentity)
		}
	}
}

func TestFindService(t *testing.T) {
	st := Status{Services: []Service{{Name: "vm:a"}, {Name: "vm:b"}, {Name: "service:b"}}}
	for typed, want := range map[string]string{"a": "vm:a", "b": "service:b", "c": "service:c", "service:a": "service:a"} {
		if got := st.FindService(typed); got != want {
			t.Errorf("FindService(%q) = %s; want %s", typed, got, want)
		}
	}
}
