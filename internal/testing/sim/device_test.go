package sim

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestDeviceSchedules(t *testing.T) {
	const (
		starts, waits = "2 begins: start", "2 note: Quorum: waiting"
		missed        = "20000 leave node2\n40000 update at node1 vm:a\n50000 down node1\n60000 up node2\n"
	)
	for _, tt := range []struct{ name, commands, disk, arbiter, never string }{
		{"the survivor takes over", "60000 down node1\n", starts, starts, "begins: destroy"},
		{"only the device is lost", "60000 vote lost\n", "", "", "begins: destroy"},
		{"the device and a node are lost", "50000 vote lost\n60000 down node1\n", "2 begins: destroy", "2 begins: destroy", starts},
		{"the vote is late", "50000 vote late 5000\n60000 down node1\n", starts, waits, "1 begins: start"},
		{"both sides hold the vote", "50000 vote both\n60000 cut node1\n", "is fenced by", "is fenced by", "begins: destroy"},
		{"cmand restarts beside an unfenced node", "50000 agent node1 hangs\n55000 down node1\n70000 killed node2\n72000 up node2\n", "2 note: Quorum formed", "2 note: Quorum formed", waits},
		{"a node that missed an update", missed, waits, waits, "2 begins: fence"},
		{"a node that waits has no vote", missed + "70000 cut node1\n75000 up node1\n", waits, "1 note: Quorum formed", "2 begins: start"},
		{"the override", missed + "80000 expected node2 2\n", starts, starts, "1 begins: fence"},
		{"the last survivor reboots", "20000 leave node1\n50000 down node2\n60000 up node2\n", starts, starts, waits},
		{"one node returns after a power failure", "50000 down node1 node2\n60000 up node2\n", starts, waits, "1 begins: fence"},
	} {
		for i, want := range []string{tt.disk, tt.arbiter} {
			set := settings{version: 1, quick: true, nodes: cluster.NodeIDs{1, 2}, device: quorumDevices[i], fencing: []string{"power"},
				services: []service{{name: "a", autostart: true}, {name: "b", autostart: true}}}
			p, err := Parse((&Schedule{Seed: 1, settings: set}).String() + tt.commands + "120000 heal\n")
			if err != nil {
				t.Fatal(err)
			}
			var trace strings.Builder
			err = p.Run(func(at int64, node cluster.NodeID, what string) {
				if at >= 60_000 && at < 120_000 {
					fmt.Fprintln(&trace, node, what)
				}
			})
			if got := trace.String(); err != nil || !strings.Contains(got, want) || strings.Contains(got, tt.never) {
				t.Errorf("%s, %s: error %v; want %q and never %q in:\n%s", tt.name, set.device, err, want, tt.never, got)
			}
		}
	}
}
