package main

import (
	"context"
	"os"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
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
		{"node1.cluster.example.com node2.cluster.example.com", "node2.example.com", 2, 2, ""},
		{"node1hb node2hb", "node2.example.com", 2, 2, ""},
		{"node1priv node2priv node22priv", "node2", 2, 2, ""},
		{"10.0.0.1 10.0.0.2", own, 1, 1, ""},
		{"10.0.0.1 " + own, own, 2, 2, ""},
		{"alpha beta", "be", 2, 0, "Closest match: 'beta'\n"},
		{"db.east.lan db.west.lan", "db.we", 2, 0, "Closest match: 'db.west.lan'\n"},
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
		m, ok := (&command{stdout: &out}).target(st, options{verb: cluster.Drain, target: &c.typed})
		if ok != (c.drain != 0) || ok && (m.ID != c.drain || out.String() != c.output) || !strings.Contains(out.String(), c.output) {
			t.Errorf("--drain %q among %s = node %d, %v, %q; want node %d, %q", c.typed, c.nodes, m.ID, ok, out.String(), c.drain, c.output)
		}
		r, err := rebootRequest(options{verb: rebootVerb, reboot: rebootOptions{nodes: []string{c.typed}}}, st)
		if (err == nil) != (c.reboot != 0) || err == nil && r.Nodes[0] != c.reboot {
			t.Errorf("--reboot %q among %s = %v, %v; want node %d", c.typed, c.nodes, r.Nodes, err, c.reboot)
		}
	}
}

// pair has a started VM and a disabled one. It refuses to act on any other service.
type pair struct{ wire.Backend }

func (*pair) Status(context.Context) (cluster.Status, error) {
	return cluster.Status{Quorate: true, Local: 1, Manager: cluster.Manager{Running: true},
		Members:  []cluster.Member{{ID: 1, Name: "host1-cluster.example.com", Online: true}, {ID: 2, Name: "host2-cluster.example.com", Online: true}},
		Services: []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 1}, {Name: "vm:off", State: cluster.Disabled}}}, nil
}

func (*pair) Act(_ context.Context, a wire.Action) (wire.Answer, error) {
	if a.Service != "vm:web" && a.Service != "vm:off" {
		return wire.Answer{Result: cluster.NoService}, nil
	}
	return wire.Answer{Owner: a.Target, DryRun: &cluster.DryRun{}}, nil
}

func TestOnlyTheOptionsOfRHCSComplainOfAShortName(t *testing.T) {
	wiretest.Serve(t, new(pair), true)
	for line, complains := range map[string]bool{
		"--start vm:web -m host2": false, "--enable vm:web -n host2.example.com": false, "--migrate vm:web -m host2": false,
		"--relocate vm:web -m host2": false, "--relocate vm:web -m host22": true,
		"-e vm:web -m host2": true, "-M vm:web -m host2": true, "-r vm:web -m host2": true,
	} {
		got := runAs(fixed(), strings.Fields(line)...)
		if got.exit != 0 || !strings.Contains(got.stdout, " host2-cluster.example.com") || strings.Contains(got.stdout, "not in membership list") != complains {
			t.Errorf("clusvcadm %s = %+v; want host2, and a complaint: %v", line, got, complains)
		}
	}
}
