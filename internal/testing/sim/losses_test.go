package sim

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// losses has the faults of each row of the table in docs/failures.md, with their times. Each node runs a VM.
// ALL stands for all nodes, and REST for all but node2.
var losses = map[string]string{
	"A guest's QEMU":                        "0 crash vm:a",
	"cmand":                                 "0 killed node2; 1000 up node2",
	"libvirtd":                              "0 mute node2 300000",
	"Write access to a system disk":         "0 disk node2 full",
	"A host":                                "0 down node2",
	"A host's kernel":                       "0 panic node2",
	"corosync":                              "0 lose node2",
	"A host's cluster link, for 30 seconds": "0 cut node2; 30000 heal",
	"A BMC":                                 "0 agent fails power node2",
	"A host and its BMC":                    "0 agent fails power node2; 0 down node2",
	"All other hosts":                       "0 down REST",
	"A host's cluster link":                 "0 cut node2",
	"A host's uplink for the guests":        "0 break uplink node2",
	"The switch, for 10 seconds":            "0 switch 10000 0",
	"One of two storage paths":              "0 break storage node2; 0 witness stalls node2 15000; 15000 repair storage node2",
	"The switch, for 2 minutes":             "0 switch 120000 0 storage",
	"The switch, for 5 minutes":             "0 switch 300000 0 storage",
	"A host's storage":                      "0 break io node2; 0 witness stalls node2 300000",
	"A host's storage, if requests hang":    "0 break storage node2; 0 witness stalls node2 300000",
	"The storage, for 5 minutes":            "0 break io ALL; 0 witness stalls ALL 300000; 300000 repair io ALL",
	"The witness":                           "0 witness stalls ALL 600000",
	"The witness, and then the other host":  "-60000 witness stalls ALL 700000; 0 down node1",
	"All power, for 5 minutes":              "0 down ALL; 300000 up ALL",
}

// fates are the table's words for what happens to a guest, from the best to the worst.
var fates = []string{"Keep running", "Migrate", "Restart", "Switched off"}

// fate is what happens to a guest, and after how many seconds.
type fate struct {
	what    string
	seconds int64
}

// guestFates plays a loss on the file of ccs --setup, and returns the fates of the guests that fare worst. It leaves
// out the guests of other hosts that lose power without node2.
func guestFates(t *testing.T, nodes int, loss string, seed uint64) []fate {
	const began, observed = 200_000, 400_000
	p := &Schedule{Seed: seed, settings: defaultSettings(nodes, nodes, "/witness")}
	rest := strings.Join([]string{"node1", "node3"}[:nodes-1], " ")
	lines := strings.Split(strings.NewReplacer("ALL", rest+" node2", "REST", rest).Replace(loss), "; ")
	lines = slices.DeleteFunc(lines, func(l string) bool { return nodes > 2 && strings.Contains(l, "witness") })
	homes := []cluster.NodeID{2, 1, 3}[:nodes]
	for i, home := range homes {
		for _, at := range []int64{20_000, 40_000, 60_000} { // the simulation withdraws some requests
			p.add(at, fmt.Sprintf("migrate vm:%s on node%d", allVMs[i], home))
		}
	}
	p.addLines(late(lines, began))
	p.add(began+observed, "brief")
	all, arrivals := slices.Repeat([]fate{{what: "Keep running"}}, nodes), slices.Repeat([]string{"Restart"}, nodes)
	err := p.Run(func(at int64, node cluster.NodeID, what string) {
		for i, vm := range allVMs[:nodes] {
			switch {
			case at < began || at >= began+observed || all[i].what == arrivals[i]:
			case strings.HasPrefix(what, "begins: migrate vm:"+vm):
				arrivals[i] = "Migrate"
			case what == "machine "+vm+" runs":
				all[i] = fate{arrivals[i], (at - began) / 1000}
			case what == "machine "+vm+" ends" || what == "loses power" && node == homes[i]:
				all[i] = fate{"Switched off", (at - began) / 1000}
			}
		}
	})
	if err != nil {
		t.Error(err)
	}
	if strings.Contains(loss, "down REST") || strings.Contains(loss, "down node1") {
		return all[:1]
	}
	worst := slices.MaxFunc(all, func(a, b fate) int { return slices.Index(fates, a.what) - slices.Index(fates, b.what) })
	return slices.DeleteFunc(all, func(f fate) bool { return f.what != worst.what })
}

// TestLosses checks each cell of the table: its first words, and its range of seconds.
func TestLosses(t *testing.T) {
	page, err := os.ReadFile("../../../docs/failures.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\| \*\*(.*?)\*\*.*? \| (.*?) \| (.*?) \|`).FindAllStringSubmatch(string(page), -1)
	if len(rows) != len(losses) {
		t.Errorf("the table has %d rows; want %d", len(rows), len(losses))
	}
	for _, row := range rows {
		if losses[row[1]] == "" {
			t.Fatalf("the row %q has no schedule", row[1])
		}
		for i, cell := range row[2:] {
			for seed := uint64(1); seed <= max(1, *timings) && cell != "–"; seed++ {
				var least, most int64
				_, after, _ := strings.Cut(cell, " after ")
				_, _ = fmt.Sscanf(after, "%d–%d s", &least, &most) // a guest that keeps running has no time
				for _, f := range guestFates(t, 2+i, losses[row[1]], seed) {
					if !strings.HasPrefix(cell, f.what) || f.seconds < least || f.seconds > most {
						t.Errorf("%s, %d nodes: %s after %d s; the table says %q", row[1], 2+i, f.what, f.seconds, cell)
					}
				}
			}
		}
	}
}
