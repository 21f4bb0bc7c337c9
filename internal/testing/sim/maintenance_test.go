package sim

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// traceOf runs commands on three nodes that prefer watchdog fencing, each with one VM.
func traceOf(t *testing.T, commands string) string {
	t.Helper()
	set := settings{version: 1, quick: true, nodes: cluster.NodeIDs{1, 2, 3}, fencing: []string{"watchdog", "power"}, limits: ` inquorate_timeout="20"`}
	for _, name := range allVMs[:3] {
		set.services = append(set.services, service{name: name, autostart: true})
	}
	p, err := Parse((&Schedule{Seed: 1, settings: set}).String() + commands)
	if err != nil {
		t.Fatal(err)
	}
	var trace strings.Builder
	if err := p.Run(func(_ int64, node cluster.NodeID, what string) { fmt.Fprintln(&trace, node, what) }); err != nil {
		t.Errorf("%v\n%s", err, p)
	}
	return trace.String()
}

// The network splits at every stage of both switches, and stays split beyond all timeouts.
func TestPartitionDuringMaintenanceSwitch(t *testing.T) {
	for verb, at := range map[string]int{"maintenance-on": 40_000, "maintenance-off": 80_000} {
		succeeded := map[bool]int{}
		for delay := 1; delay < 30_000; delay += 1 + delay/2 {
			trace := traceOf(t, fmt.Sprintf("40000 maintenance-on at node1\n80000 maintenance-off at node1\n%d cut node3\n200000 heal\n", at+delay))
			succeeded[strings.Contains(trace, "answer to "+verb+" : Success")]++
		}
		if len(succeeded) != 2 {
			t.Errorf("%s: want both interrupted and completed switches: %v", verb, succeeded)
		}
	}
}
