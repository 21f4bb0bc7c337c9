package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/model/cluster"
)

// newUpgrade makes up the schedule of New, or of NewServices, in whose midst the nodes
// are upgraded one after the other; some go back. Administrators use what the new
// release has brought.
func newUpgrade(seed uint64) *Schedule {
	p := New(seed)
	if seed%2 == 0 {
		p = NewServices(seed)
	}
	r := rand.New(rand.NewPCG(seed, 2<<32))
	command := func(at int64, verb string, args ...string) {
		p.Commands = append(p.Commands, Command{at, scenario.Command{Verb: verb, Args: args}})
	}
	for _, id := range p.settings.nodes {
		command(0, "upgrade", nodeName(id), "older")
		at := between(r, 5_000, 60_000)
		command(at, "upgrade", nodeName(id))
		for range 3 {
			command(at+between(r, 100, 30_000), "enable", "vm:"+pick(r, allVMs...), "at", nodeName(id))
		}
		if r.IntN(3) == 0 {
			command(at+between(r, 100, 60_000), "upgrade", nodeName(id), "older")
		}
	}
	if p.settings.twoNode && r.IntN(4) > 0 {
		p.settings.waits, p.settings.implied = true, true
	}
	slices.SortStableFunc(p.Commands, func(a, b Command) int { return int(a.At - b.At) })
	return p
}

// TestReleasesApart has a cluster form anew of two releases that do not speak with
// each other: the two nodes of the old one go on, though the first has the greatest
// claim. They fence it once, as any node that does not join when a cluster forms,
// and not for being left out again and again. When all are upgraded it takes part.
func TestReleasesApart(t *testing.T) {
	const seeds = 30
	left := 0 // in time: else node 1 comes when the others have given it up
	for seed := uint64(1); seed <= seeds; seed++ {
		p, err := Parse(fmt.Sprintf(`seed %d
<cluster name="sim" config_version="1">
<fence_daemon post_fail_delay="0" post_join_delay="3" override_time="3"/>
<clusternodes>
<clusternode name="node1" nodeid="1" votes="1"/>
<clusternode name="node2" nodeid="2" votes="1"/>
<clusternode name="node3" nodeid="3" votes="1"/>
</clusternodes>
<rm>
<vm name="a"/>
</rm>
</cluster>
----
0 upgrade node1 node2 node3 older
20000 down node1 node2 node3
21000 upgrade node1 apart
22000 up node1 node2 node3
80000 upgrade node3 apart
80000 upgrade node2 apart
`, seed))
		if err != nil {
			t.Fatal(err)
		}
		formed, fenced := false, 0
		err = p.Run(func(at int64, node cluster.NodeID, what string) {
			switch {
			case at < 24_000 || at > 80_000:
			case strings.HasPrefix(what, "event") && strings.Contains(what, ": members 2 3") && node == 2:
				formed = true
			case strings.HasPrefix(what, "begins: fence"):
				fenced++
			case strings.HasPrefix(what, "cmand ends: incompatible cluster protocol version"):
				if left++; node != 1 {
					t.Errorf("seed %d: node %d is left out", seed, node)
				}
			}
		})
		if err != nil || !formed || fenced > 1 {
			t.Errorf("seed %d: %v; nodes 2 and 3 together: %v, %d fenced", seed, err, formed, fenced)
		}
	}
	if left < seeds/2 {
		t.Errorf("node 1 was left out %d times in %d schedules", left, seeds)
	}
}
