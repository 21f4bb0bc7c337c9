package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// doubleLosses has the rows of docs/failures.md that lose several hosts or parts. Only node2's guest is judged.
var doubleLosses = map[string]func(nodes int) []strike{
	"All other hosts": func(nodes int) []strike {
		return []strike{strikeAt("host", 1, 0), strikeAt("host", 3, 0)}[:nodes-1]
	},
	"The witness, and then the other host": func(int) []strike {
		return []strike{strikeAt("witness", 0, -60_000), strikeAt("host", 1, 0)}
	},
}

// lossBegins and lossObserved are the time of a loss, and for how long the guests are then watched.
const lossBegins, lossObserved = 200_000, 400_000

func strikeAt(name string, node int, after int64) strike {
	f, _ := faultNamed(name)
	return strike{f, node, lossBegins + after}
}

// fates are the table's words for what happens to a guest, from the best to the worst.
var fates = []string{"Keep running", "Migrate", "Restart", "Switched off"}

// fate is what happens to a guest, and after how many seconds.
type fate struct {
	what    string
	seconds int64
}

// guestFates plays a loss on the file of ccs --setup, and returns the fate of each node's guest. The command
// `proof` comes first.
func guestFates(t *testing.T, nodes int, loss []strike, proof string, seed uint64) []fate {
	return fatesWith(t, defaultSettings(nodes, min(nodes, len(allVMs)), "/witness"), loss, proof, seed)
}

// fatesWith is guestFates for any file. Node N runs guest N, if there is one.
func fatesWith(t *testing.T, set settings, loss []strike, proof string, seed uint64) []fate {
	p, nodes := &Schedule{Seed: seed, settings: set}, len(set.services)
	for i := range nodes {
		for _, at := range []int64{20_000, 40_000, 60_000} { // the simulation withdraws some requests
			p.add(at, fmt.Sprintf("migrate vm:%s on node%d", allVMs[i], i+1))
		}
	}
	if proof != "" {
		p.add(0, proof)
	}
	p.addStrikes(loss)
	p.add(lossBegins+lossObserved, "brief")
	all, arrivals := slices.Repeat([]fate{{what: "Keep running"}}, nodes), slices.Repeat([]string{"Restart"}, nodes)
	err := p.Run(func(at int64, node cluster.NodeID, what string) {
		for i, vm := range allVMs[:nodes] {
			switch {
			case at < lossBegins || at >= lossBegins+lossObserved || all[i].what == arrivals[i]:
			case strings.HasPrefix(what, "begins: migrate vm:"+vm):
				arrivals[i] = "Migrate"
			case what == "machine "+vm+" runs":
				all[i] = fate{arrivals[i], (at - lossBegins) / 1000}
			case what == "machine "+vm+" ends" || what == "loses power" && int(node) == i+1:
				all[i] = fate{"Switched off", (at - lossBegins) / 1000}
			}
		}
	})
	if err != nil {
		t.Error(err)
	}
	return all
}

// worstFates returns the fates that a row of the table describes.
func worstFates(t *testing.T, row string, nodes int, seed uint64) []fate {
	if loss := doubleLosses[row]; loss != nil {
		return guestFates(t, nodes, loss(nodes), "proof", seed)[1:2]
	}
	i := slices.IndexFunc(faults, func(f fault) bool { return f.row == row })
	if i < 0 {
		t.Fatalf("the row %q has no fault", row)
	}
	all := guestFates(t, nodes, []strike{{faults[i], 2, lossBegins}}, "proof", seed)
	worst := slices.MaxFunc(all, func(a, b fate) int { return slices.Index(fates, a.what) - slices.Index(fates, b.what) })
	return slices.DeleteFunc(all, func(f fate) bool { return f.what != worst.what })
}

// TestLosses checks each cell of the table: its first words, and its range of seconds.
func TestLosses(t *testing.T) {
	rows := lossRows()
	if want := len(faults) + len(doubleLosses); len(rows) != want {
		t.Errorf("the table has %d rows; want %d", len(rows), want)
	}
	for _, row := range sorted(rows) {
		for i, cell := range rows[row] {
			least, most := secondsIn(cell)
			for seed := uint64(1); seed <= max(1, *timings) && cell != "–"; seed++ {
				for _, f := range worstFates(t, row, 2+i, seed) {
					if !strings.HasPrefix(cell, f.what) || f.seconds < least || f.seconds > most {
						t.Errorf("%s, %d nodes: %s after %d s; the table says %q", row, 2+i, f.what, f.seconds, cell)
					}
				}
			}
		}
	}
}

// TestOnlyAnUnprovenBMCDelays compares failovers with those of a cluster without audits, which doubts no power-off.
func TestOnlyAnUnprovenBMCDelays(t *testing.T) {
	const spread = 10 // the seconds by which the durations of agents and starts differ
	for _, c := range []struct {
		nodes        int
		fault, proof string
		later        bool
	}{
		{2, "panic", "identity", false},
		{2, "panic", "none", true},
		{3, "host", "none", false},
		{3, "panic", "test", false},
		{3, "panic", "identity", false},
		{3, "panic", "none", true},
	} {
		loss := []strike{strikeAt(c.fault, 2, 0)}
		loss[0].seconds = 0 // the host does not return
		before, now := guestFates(t, c.nodes, loss, "", 1)[1], guestFates(t, c.nodes, loss, "proof "+c.proof+" node2", 1)[1]
		if later := now.seconds > before.seconds+spread; later != c.later || before.what != "Restart" || now.what != "Restart" {
			t.Errorf("%+v: the guest's fate is %+v, and %+v without audits", c, now, before)
		}
		t.Logf("%+v: %d s, and %d s without audits", c, now.seconds, before.seconds)
	}
}
