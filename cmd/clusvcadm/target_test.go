package main

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// The first node of each case is the local one.
func TestDrainAndRebootAcceptHostNames(t *testing.T) {
	own, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		nodes, typed  string
		drain, reboot cluster.NodeID // 0 if the name is refused
		output        string         // of --drain
	}{
		{"node1.cluster.example.com node2.cluster.example.com", "node2.example.com", 2, 2, "Closest match: 'node2.cluster.example.com'"},
		{"node1hb node2hb", "node2.example.com", 2, 2, "Closest match: 'node2hb'"},
		{"node1priv node2priv node22priv", "node2", 2, 2, "Closest match: 'node2priv'"},
		{"10.0.0.1 10.0.0.2", own, 1, 1, "Closest match: '10.0.0.1'"},
		{"10.0.0.1 " + own, own, 2, 2, ""},
		{"alpha beta", "be", 2, 0, "Closest match: 'beta'"},
		{"db.east.lan db.west.lan", "db.we", 2, 0, "Closest match: 'db.west.lan'"},
		{"node1 node2", "node22", 0, 0, "No matches"},
		{"node1 node2", "node3", 0, 0, "More than one"},
		{"node1 node2", "", 0, 0, "No matches"},
		{"db.east.lan db.west.lan", "db.example.com", 0, 0, "More than one"},
	} {
		st := cluster.Status{Local: 1}
		for i, name := range strings.Fields(c.nodes) {
			st.Members = append(st.Members, cluster.Member{ID: cluster.NodeID(i + 1), Name: name})
		}
		var out strings.Builder
		m, ok := (&command{stdout: &out}).target(st, c.typed, true)
		if ok != (c.drain != 0) || ok && m.ID != c.drain || !strings.Contains(out.String(), c.output) {
			t.Errorf("--drain %q among %s = node %d, %v, %q; want node %d, %q", c.typed, c.nodes, m.ID, ok, out.String(), c.drain, c.output)
		}
		r, err := rebootRequest(options{verb: rebootVerb, reboot: rebootOptions{nodes: []string{c.typed}}}, st)
		if (err == nil) != (c.reboot != 0) || err == nil && r.Nodes[0] != c.reboot {
			t.Errorf("--reboot %q among %s = %v, %v; want node %d", c.typed, c.nodes, r.Nodes, err, c.reboot)
		}
	}
}
