package luci

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestWhatIf(t *testing.T) {
	l := start(t)
	b := l.as(t, "operate")
	l.setStatus(t, cluster.Status{Quorate: true, Local: 1, Cluster: cluster.Info{Name: name("alpha")},
		Members:  []cluster.Member{{Name: "node1", ID: 1, Configured: true, Online: true}, {Name: "node2", ID: 2, Configured: true, Online: true}, {Name: "node3", ID: 3, Configured: true}},
		Services: []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 2, LastTransition: 1262304000}, {Name: "vm:db", State: cluster.Started, Owner: 2, LastTransition: 1262304000, Restarts: 1}}})
	if _, text := b.get("/whatif"); strings.Count(text, " checked>") != 2 {
		t.Errorf("at first the nodes that are up are marked:\n%s", text)
	}
	for path, want := range map[string][]string{
		"/whatif?asked=1&up=node1&up=node3":          {"started on node2", "started on node1", "fence node2, from node1", "start vm:web on node1", "start vm:db on node"},
		"/whatif?asked=1&up=node1&up=node2&up=node3": {"unchanged", "<p>No changes.</p>"},
		"/whatif?asked=1&up=node1":                   {"Quorum would be lost"},
	} {
		if status, text := b.get(path); status != 200 || !containsAll(text, want) || l.take() != "" {
			t.Errorf("%s: %d, want %q\n%s", path, status, want, text)
		}
	}
	if status, _ := l.as(t, "look").get("/whatif"); status != 403 {
		t.Errorf("a viewer gets %d", status)
	}
}

func containsAll(text string, want []string) bool {
	for _, w := range want {
		if !strings.Contains(text, w) {
			return false
		}
	}
	return true
}

func BenchmarkWhatIf(b *testing.B) {
	now := large().Status
	var config strings.Builder
	config.WriteString(`<cluster name="alpha" config_version="1"><clusternodes>`)
	var up []string
	for i, m := range now.Members {
		now.Members[i].Configured = true
		fmt.Fprintf(&config, `<clusternode name="%s" nodeid="%d"/>`, m.Name, m.ID)
		if i > 0 {
			up = append(up, m.Name)
		}
	}
	config.WriteString(`</clusternodes><rm>`)
	for _, s := range now.Services {
		fmt.Fprintf(&config, `<vm name="%s"/>`, strings.TrimPrefix(s.Name, "vm:"))
	}
	config.WriteString(`</rm></cluster>`)
	for b.Loop() {
		if _, steps, err := play(config.String(), now, up); err != nil || len(steps) < 60 {
			b.Fatal(len(steps), err)
		}
	}
}
