package sim

import (
	"fmt"
	"strings"
	"testing"
)

// TestTwoPaths plays faults of node2 on hosts without a direct cable, and checks the fate of each guest. The hosts have
// one card, two cards, or an independent witness.
func TestTwoPaths(t *testing.T) {
	const (
		cord     = "agent fails power N; gone N; down N"
		unplug   = "witness stalls N 9999999; cut N"
		storage  = "witness stalls ALL 120000"
		keeps    = "Keep running"
		restart  = "Restart"
		all      = "2 cards,3 cards,5 cards,2 independent,3 independent,5 independent"
		switched = "2 cards,3 cards,5 cards"
		many     = "3 independent,5 independent"
	)
	type step struct {
		after    int64
		commands string
	}
	for _, c := range []struct {
		name, clusters string
		steps          []step
		own            string // the fate of node2's guest; all others keep running
		least, most    int64
	}{
		{"off", all, []step{{0, "gone N; down N"}}, restart, 4, 20},
		{"panic", all, []step{{0, "panic N"}}, restart, 14, 26},
		{"panic with one card", "2 card,3 card", []step{{0, "panic N"}}, restart, 44, 58},
		{"panic with an unproven BMC", "2 independent," + many, []step{{0, "panic N"}}, restart, 26, 40},
		{"cord", "2 independent", []step{{0, cord}}, restart, 26, 33},
		{"cord", many, []step{{0, cord}}, restart, 30, 40},
		{"cord", switched, []step{{0, cord}}, restart, 210, 225},
		{"cord beside a busy witness", many, []step{{0, "witness slow ALL 1200"}, {70_000, cord}}, restart, 100, 116},
		{"cord with softdog", "3 independent", []step{{0, "cards softdog"}, {10_000, cord}}, restart, 110, 150},
		{"all cables and the BMC", many, []step{{0, "agent fails power N; " + unplug}}, restart, 30, 40},
		{"all cables and an unproven BMC that lies", switched, []step{{0, "agent lies power N; " + unplug}}, restart, 210, 230},
		{"the cluster links and a BMC that lies", "3 cards,3 independent", []step{{0, "agent lies power N; break uplink N; cut N"}}, restart, 210, 230},
		{"the cluster links and the uplink", "3 card,3 cards," + many, []step{{0, "break uplink N; cut N"}}, restart, 47, 58},
		{"the cluster links, the uplink and an unproven BMC", "3 card", []step{{0, "break uplink N; cut N"}}, restart, 47, 60},
		{"the cluster links for 120 s", all, []step{{0, "cut N"}, {120_000, "heal"}}, keeps, 0, 0},
		{"all cables for 10 s", all, []step{{0, "witness drops N 10000; cut N"}, {10_000, "heal"}}, keeps, 0, 0},
		{"network restarts in turn", all, []step{{0, "witness drops N 8000; cut N"}, {4000, "witness drops node1 8000; cut node1"}, {12_000, "heal"}}, keeps, 0, 0},
		{"the switch with the storage", switched, []step{{0, "switch 100000 30000 storage"}}, keeps, 0, 0},
		{"the switch", all, []step{{0, "switch 100000 30000"}}, keeps, 0, 0},
		{"the witness", all, []step{{0, "witness stalls ALL 300000"}}, keeps, 0, 0},
		{"the witness, and then the host", "3 cards," + many, []step{{0, "witness stalls ALL 9999999"}, {60_000, "panic N"}}, restart, 104, 120},
		{"the host and the witness together", "3 cards," + many, []step{{0, storage + "; panic N"}}, restart, 44, 100},
		{"all cables for 30 s, and the BMC for 18 s", switched, []step{{0, "agent fails power N; witness stalls N 30000; cut N"}, {18_000, "agent works N"}, {30_000, "heal"}}, keeps, 0, 0},
		{"all cables for 30 s, after the witness has stalled", switched, []step{{0, "witness stalls ALL 5000"}, {4000, "witness stalls N 30000; cut N"}, {34_000, "heal"}}, keeps, 0, 0},
		{"corosync crashes", all, []step{{0, "lose N"}}, keeps, 0, 0},
		{"corosync hangs for 25 s", all, []step{{0, "hang N 25000 corosync"}}, keeps, 0, 0},
		{"cmand crashes", all, []step{{0, "killed N"}, {3000, "up N"}}, keeps, 0, 0},
	} {
		for cluster := range strings.SplitSeq(c.clusters, ",") {
			t.Run(c.name+"/"+cluster, func(t *testing.T) {
				t.Parallel()
				set, loss := wiredSettings(cluster)
				for _, s := range c.steps {
					loss = append(loss, strike{fault{name: c.name, begin: s.commands}, 2, lossBegins + s.after})
				}
				proof := "proof"
				if strings.Contains(c.name, "unproven") {
					proof = "proof none node2"
				}
				for seed := uint64(1); seed <= max(1, *timings); seed++ {
					for i, f := range fatesWith(t, set, loss, proof, seed) {
						if i == 1 && (f.what != c.own || f.seconds < c.least || f.seconds > c.most) || i != 1 && f.what != keeps {
							t.Errorf("seed %d: the guest of node%d: %v; want %s after %d to %d s for that of node2", seed, i+1, f, c.own, c.least, c.most)
						}
					}
				}
			})
		}
	}
}

// wiredSettings reads "NODES card", "NODES cards" or "NODES independent".
func wiredSettings(cluster string) (set settings, wiring []strike) {
	var nodes int
	var kind string
	_, _ = fmt.Sscan(cluster, &nodes, &kind)
	set = defaultSettings(nodes, min(nodes, 3), "/witness")
	switch kind {
	case "independent":
		set = set.withIndependentWitness()
	case "cards":
		wiring = []strike{{fault{name: "cards", begin: "cards"}, 2, 0}}
	}
	return set, wiring
}

func TestTwoHostsFailTogether(t *testing.T) {
	for _, cluster := range []string{"5 cards", "5 independent"} {
		set, loss := wiredSettings(cluster)
		loss = append(loss, strikeAt("panic", 2, 0), strikeAt("panic", 3, 0))
		f := fatesWith(t, set, loss, "proof", 1)
		if f[0].what != "Keep running" || f[1].what != "Restart" || f[2].what != "Restart" || max(f[1].seconds, f[2].seconds) > 30 {
			t.Errorf("%s: %v; want the guests of node2 and node3 to restart within 30 s", cluster, f)
		}
	}
}
