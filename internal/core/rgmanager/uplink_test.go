package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// threeMembers returns a cluster whose nodes have reported. vm:a may run anywhere, and vm:pinned on nodes 1 and 3.
func threeMembers(t *testing.T, protocol int) *Manager { return members(t, protocol, "") }

// members is threeMembers with further services.
func members(t *testing.T, protocol int, services string) *Manager {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/>
<clusternode name="n3" nodeid="3"/></clusternodes><rm><failoverdomains><failoverdomain name="d" restricted="1"><failoverdomainnode name="n1"/>
<failoverdomainnode name="n3"/></failoverdomain></failoverdomains><vm name="a" autostart="0"/><vm name="pinned" autostart="0" domain="d"/>` + services + `</rm></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	view := View{Online: cluster.NodeIDs{1, 2, 3}, Quorate: true, Protocol: protocol}
	for _, id := range view.Online {
		view.Members = append(view.Members, m.Member(id))
	}
	for pending := m.Step(view); len(pending) > 0; pending = pending[1:] {
		if a, ok := pending[0].(Probe); ok {
			pending = append(pending, m.Step(Probed{Node: a.On, Op: a.Op})...)
		}
	}
	return m
}

func TestPortlessBridge(t *testing.T) {
	m := threeMembers(t, NewestProtocol)
	want := func(when string, affected int) {
		t.Helper()
		report := m.WithPortless(1, cluster.NodeHealth{Portless: []cluster.Problem{cluster.PortlessProblem("br0", "vm:a", "vm:pinned")}})
		m.Step(HealthChanged{Node: 1, Health: report})
		got := 0
		for _, p := range report.Problems {
			got += len(p.Services)
		}
		if got != affected || len(report.Problems) > affected {
			t.Errorf("%s: node 1 reports %+v; want a problem of %d VMs", when, report, affected)
		}
	}
	want("isolated on all nodes", 0)
	m.Step(HealthChanged{Node: 2, Health: cluster.NodeHealth{Wired: []string{"br1"}}})
	want("another bridge has an uplink", 0)
	m.Step(HealthChanged{Node: 2, Health: cluster.NodeHealth{Wired: []string{"br0"}}})
	want("node 2 has the uplink", 1)
	m.Step(View{Online: cluster.NodeIDs{1, 3}, Quorate: true, Members: []Member{m.Member(1), m.Member(3)}})
	want("node 2 is absent", 1)

	m = threeMembers(t, NewestProtocol)
	m.Step(HealthChanged{Node: 3, Health: cluster.NodeHealth{Wired: []string{"br0"}}})
	want("node 3 has the uplink", 2)
	m.Step(HealthChanged{Node: 3})
	want("node 3 has returned without it", 2)
	if got := m.WithPortless(3, cluster.NodeHealth{Portless: []cluster.Problem{cluster.PortlessProblem("br0", "vm:a")}}); len(got.Problems) != 1 {
		t.Errorf("node 3 reports %+v; want the problem too", got)
	}
	m.Step(HealthChanged{Node: 3, Health: cluster.NodeHealth{Unwired: []string{"br0"}}})
	want("an administrator has removed the last uplink", 0)
}

func TestLastNodeMayEject(t *testing.T) {
	deleted := cluster.NodeHealth{Problems: []cluster.Problem{{Need: cluster.Need{Kind: cluster.NeedMedium, Name: "/iso"}, Severity: cluster.Blocker, Text: "deleted"}}}
	for name, c := range map[string]struct {
		lack, tried cluster.NodeIDs
		service     string
		want        bool
	}{
		"another node may have the image": {cluster.NodeIDs{1, 2}, nil, "vm:a", false},
		"no node has it":                  {cluster.NodeIDs{1, 2, 3}, nil, "vm:a", true},
		"the others have failed":          {nil, cluster.NodeIDs{2, 3}, "vm:a", true},
		"only a forbidden node has it":    {cluster.NodeIDs{1, 3}, nil, "vm:pinned", true},
	} {
		m := threeMembers(t, NewestProtocol)
		for _, id := range c.lack {
			m.Step(HealthChanged{Node: id, Health: deleted})
		}
		if got := m.mayEject(m.Services[c.service], &job{Node: 1, Tried: c.tried}); got != c.want {
			t.Errorf("%s: mayEject = %v; want %v", name, got, c.want)
		}
	}
}

func TestHugePagesAreNotFreeForOtherVMs(t *testing.T) {
	const gib = 1024
	for name, c := range map[string]struct {
		vm, running cluster.Size
		fits        bool
	}{
		"beside the pool":            {cluster.Size{Memory: 12 * gib}, cluster.Size{}, true},
		"only with the pool":         {cluster.Size{Memory: 13 * gib}, cluster.Size{}, false},
		"beside a user of the pool":  {cluster.Size{Memory: 12 * gib}, cluster.Size{Memory: 40 * gib, HugePages: 40 * gib}, true},
		"in the pool of a full host": {cluster.Size{Memory: 48 * gib, HugePages: 48 * gib}, cluster.Size{Memory: 14 * gib}, true},
		"a hook enlarges the pool":   {cluster.Size{Memory: 60 * gib, HugePages: 60 * gib}, cluster.Size{}, true},
		"too large for both":         {cluster.Size{Memory: 61 * gib, HugePages: 61 * gib}, cluster.Size{}, false},
	} {
		m := threeMembers(t, NewestProtocol)
		host := HostSize{Size: cluster.Size{Memory: 64 * gib, HugePages: 48 * gib}, Unmanaged: []cluster.Guest{{Name: "other", Running: true, Size: c.running}}}
		m.Step(Measured{Node: 1, Measurement: Measurement{Host: &host, Sizes: map[string]cluster.Size{"vm:a": c.vm}}})
		if fits := !m.lacksMemory(m.Services["vm:a"], 1); fits != c.fits {
			t.Errorf("%s: the VM fits: %v; want %v", name, fits, c.fits)
		}
	}
}
