package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// TestPairWaitsByDefault runs a two_node file without stale_state, as RHCS has it. Each case is judged from 60 s
// until the faults end.
func TestPairWaitsByDefault(t *testing.T) {
	const (
		starts, waits = "begins: start", "note: Quorum: waiting"
		older         = "0 upgrade node1 node2 older\n"
	)
	undisturbed := []string{"begins: stop", "begins: destroy", "begins: fence", starts}
	for _, tt := range []struct {
		name, commands string
		want           string
		never          []string
	}{
		{"a node that missed a change", "20000 leave node2\n40000 snapshot vm:a\n50000 down node1\n60000 up node2\n",
			"run 'cman_tool expected -e 1'", []string{starts, "begins: fence"}},
		{"the override", "20000 leave node2\n50000 down node1\n60000 up node2\n80000 expected node2 1\n", "2 " + starts, nil},
		{"both return together", "50000 down node1 node2\n60000 up node1 node2\n", starts, []string{"begins: fence"}},
		{"one returns a minute later", "50000 down node1 node2\n60000 up node2\n120000 up node1\n", starts, []string{"begins: fence"}},
		{"the node that stopped last", "20000 shutdown node1\n40000 shutdown node2\n70000 up node2\n", "2 " + starts, []string{waits}},
		{"the survivor loses power", "20000 shutdown node1\n55000 down node2\n60000 up node2\n", "2 " + starts, []string{waits}},
		{"a rolling upgrade", older + "60000 upgrade node1\n80000 upgrade node2\n", "protocol version 20", undisturbed},
		{"both are upgraded at once", older + "60000 upgrade node1 node2\n", "Quorum formed", undisturbed},
		{"a rollback", "60000 upgrade node1 older\n80000 upgrade node2 older\n", "members 1 2", undisturbed},
		{"a failover after the upgrade", older + "30000 upgrade node1\n45000 upgrade node2\n60000 down node1\n", "2 " + starts, []string{waits}},
		{"a failover between the upgrades", older + "45000 upgrade node2\n60000 down node1\n", "2 " + starts, []string{waits}},
		{"an upgraded pair waits", older + "20000 upgrade node1\n30000 upgrade node2\n50000 down node1 node2\n60000 up node2\n", waits, []string{starts}},
		{"the previous release waits", older + "50000 down node1 node2\n60000 up node2\n", waits, []string{starts}},
		{"a lone survivor is upgraded", older + "20000 gone node1\n60000 upgrade node2\n", "Quorum formed", append(undisturbed, waits)},
		{"a lone survivor is rolled back", "20000 gone node1\n60000 upgrade node2 older\n", "Quorum formed", append(undisturbed, waits)},
		{"an upgraded survivor reboots", older + "20000 shutdown node1\n45000 upgrade node2\n55000 down node2\n60000 up node2\n", "2 " + starts, []string{waits}},
		{"a node is upgraded after it has left", older + "20000 leave node2\n40000 snapshot vm:a\n50000 down node1\n60000 upgrade node2\n60000 up node2\n",
			waits, []string{starts}},
		{"a restart of cmand ends no wait", older + "20000 leave node2\n40000 down node1\n45000 upgrade node2\n45000 up node2\n60000 upgrade node2\n",
			waits, []string{starts, "Quorum formed"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for seed := range uint64(5) {
				set := settings{version: 1, quick: true, nodes: cluster.NodeIDs{1, 2}, twoNode: true, implied: true, fencing: []string{"power"},
					services: []service{{name: "a", autostart: true}, {name: "b", autostart: true}}}
				p, err := Parse((&Schedule{Seed: seed + 1, settings: set}).String() + tt.commands + "180000 heal\n")
				if err != nil {
					t.Fatal(err)
				}
				var trace strings.Builder
				err = p.Run(func(at int64, node cluster.NodeID, what string) {
					if at >= 60_000 && at < 180_000 {
						fmt.Fprintln(&trace, node, what)
					}
				})
				got := trace.String()
				shown := func(text string) bool { return strings.Contains(got, text) }
				if err != nil || !shown(tt.want) || slices.ContainsFunc(tt.never, shown) {
					t.Fatalf("seed %d: error %v; want %q and never %q in:\n%s", p.Seed, err, tt.want, tt.never, got)
				}
			}
		})
	}
}
