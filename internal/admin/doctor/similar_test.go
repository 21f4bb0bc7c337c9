package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func TestCondense(t *testing.T) {
	for fact, tc := range map[string]struct {
		count               int
		node, text, command string // # is the number of the finding
		want                string // the others of the first finding
	}{
		"a device each":       {4, "n1", `fencedevice "bmc#": old names are translated`, "ccs_tool check", "bmc2; bmc3; bmc4"},
		"from other nodes":    {4, "n#", "VMs cannot migrate to m#: no key", "ssh-copy-id m#", "m2 on n2; m3 on n3; m4 on n4"},
		"too few":             {3, "n1", `fencedevice "bmc#": old names are translated`, "", ""},
		"different remedies":  {4, "n1", "vm:a# cannot start here", "ls /disk#", ""},
		"different sentences": {4, "n1", "a# b# c d", "", ""},
	} {
		var findings []cluster.Finding
		for i := range tc.count {
			number := strings.NewReplacer("#", fmt.Sprint(i+1)).Replace
			findings = append(findings, cluster.Finding{Node: number(tc.node), Text: number(tc.text), Command: number(tc.command)})
		}
		all, shown := Condense(findings), 0
		for _, s := range all {
			shown += 1 + len(s.Others)
		}
		if got := strings.Join(all[0].Others, "; "); got != tc.want || shown != tc.count {
			t.Errorf("%s: %d findings, likewise %q; want %d, %q", fact, shown, got, tc.count, tc.want)
		}
	}
}

func TestPeersShareTheLoad(t *testing.T) {
	c := &conf.Config{}
	for size := 1; size <= 32; size++ {
		c.Nodes = append(c.Nodes, conf.Node{Name: fmt.Sprint("n", size)})
		for sample, want := range map[bool]int{false: size - 1, true: min(size-1, sampledPeers)} {
			contacted := map[string]int{}
			for _, n := range c.Nodes {
				peers := (&Host{Conf: c, Node: &n, SamplePeers: sample}).peers()
				if len(peers) != want || slices.ContainsFunc(peers, func(p conf.Node) bool { return p.Name == n.Name }) {
					t.Fatalf("%s of %d nodes contacts %v; want %d others", n.Name, size, peers, want)
				}
				for _, p := range peers {
					contacted[p.Name]++
				}
			}
			for name, times := range contacted {
				if times != want {
					t.Fatalf("%s of %d nodes is contacted %d times; want %d", name, size, times, want)
				}
			}
		}
	}
}
