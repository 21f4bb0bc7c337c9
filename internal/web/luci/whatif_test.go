package luci

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func TestWhatIf(t *testing.T) {
	c, nodes := daemontest.New(t, 2), ""
	for id := 1; id <= 3; id++ {
		nodes += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"><fence><method name="m"><device name="d"/></method></fence></clusternode>`, id)
	}
	c.World.Define("a", 1)
	c.Write(`<cluster name="c" config_version="1"><clusternodes>`+nodes+`</clusternodes><fencedevices><fencedevice name="d" agent="fence_x"/></fencedevices>
<rm><failoverdomains><failoverdomain name="pair" ordered="1"><failoverdomainnode name="node2" priority="1"/><failoverdomainnode name="node3" priority="2"/>
</failoverdomain></failoverdomains><vm name="a" domain="pair"/></rm></cluster>`, 1, 2, 3)
	c.Start(1, 2, 3)
	b := inFrontOf(t, c, wire.Operate).as(t, "operator")
	waitFor(t, func() bool {
		_, text := b.get("/whatif?asked=1")
		return strings.Contains(text, "<td>started on node2")
	})
	shows := func(query string, status int, want ...string) {
		t.Helper()
		if got, text := b.get("/whatif?" + query); got != status || !containsAll(text, want) {
			t.Errorf("%s: %d; want %d and %q in\n%s", query, got, status, want, text)
		}
	}
	shows("", 200, `"node1" checked`, `"node3" checked`)
	shows("asked=1&up=node1&up=node3", 200, "started on node3", "fence node2", "start vm:a on node3: ", "pair")
	shows("asked=1&up=node1&up=node2&up=node3", 200, "unchanged", "start or move no service")
	shows("asked=1&up=node2", 200, "Quorum would be lost", ">stopped<")
	shows("asked=1&up=node4", 409, "node4 is not in cluster.conf")
	if _, err := c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.MaintenanceOn}); err != nil {
		t.Fatal(err)
	}
	shows("asked=1&up=node1&up=node3", 200, ">recoverable<", "start or move no service")
	if status, _ := start(t).as(t, "look").get("/whatif"); status != 403 {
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
