package daemon_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// Node 3 lacks the machine type of the running guest, and later a CPU feature.
func TestUnequalHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 3)
		defer c.Close()
		var lacksFeature atomic.Bool
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
			check := func(_ context.Context, req readiness.Request) readiness.Report {
				r := readiness.Report{CPU: fmt.Sprint("model ", id/3), Features: []string{"avx", "rtm"}, Passthrough: map[string]bool{"vm:a": true}}
				if id == 3 && lacksFeature.Load() {
					r.Features = []string{"avx"}
				}
				if len(req.MigrateTo["vm:a"]) > 0 {
					r.Guests = []readiness.Guest{{Platform: readiness.Platform{Machine: "q35-9"}, Services: []string{"vm:a"}}}
				}
				if len(req.Guests) > 0 && id == 3 {
					r.Problems = map[string]readiness.Problems{"vm:a": {{Need: cluster.Need{Kind: "running guest"}, Severity: cluster.Caution, Text: "no " + req.Guests[0].Platform.Machine}}}
				}
				return r
			}
			o.Prober = &health.Local{CheckVMs: check, ProbeTarget: func(context.Context, readiness.Target) *readiness.Problem { return nil }}
		}
		c.World.Define("a", 1)
		c.Write(config(3, 1, `<vm name="a" autostart="0"/>`), 1, 2, 3)
		c.Start(1, 2, 3)
		c.Pass(15 * time.Second)
		act(t, c, 1, wire.Action{Verb: cluster.Enable, Service: "vm:a", Target: 1}, cluster.Success)
		warnings := func(to cluster.NodeID) string {
			return strings.Join(act(t, c, 2, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: to, DryRun: true}, cluster.Success).DryRun.Warnings, "\n")
		}
		if got := warnings(3); got != "vm:a on node3: no q35-9" {
			t.Errorf("warnings for node3 = %q; want the machine type", got)
		}
		lacksFeature.Store(true)
		for _, dryRun := range []bool{true, false} {
			got := act(t, c, 2, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 3, DryRun: dryRun}, cluster.RunsOnOriginal)
			if !strings.Contains(got.Problem, "the CPU of node3 lacks rtm; clusvcadm -r vm:a -m node3") || !dryRun && !got.Declined {
				t.Errorf("the answer is %+v; want a refusal with its cause and command", got)
			}
		}
		if got := warnings(2); got != "" {
			t.Errorf("warnings for node2 = %q; want none", got)
		}
		anywhere := wire.Action{Verb: cluster.Migrate, Service: "vm:a", DryRun: true}
		if got := act(t, c, 3, anywhere, cluster.Success); got.DryRun.Target != 2 || got.Owner != 2 {
			t.Errorf("a dry run without a target chooses node %d and ends on %d; want node 2", got.DryRun.Target, got.Owner)
		}
		anywhere.DryRun = false
		act(t, c, 3, anywhere, cluster.Success)
		runs(t, c, "a", 2)
		act(t, c, 3, anywhere, cluster.Success)
		runs(t, c, "a", 1)
		act(t, c, 1, wire.Action{Verb: cluster.Drain, Target: 1}, cluster.Success)
		runs(t, c, "a", 2)
	})
}
