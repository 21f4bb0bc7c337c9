package daemon_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/daemon"
	"fangnetz/internal/readiness"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/wire"
)

// readinessFaults holds, by node, the blocker of vm:a, or "hang".
type readinessFaults struct{ sync.Map }

func (f *readinessFaults) set(id cluster.NodeID, fault string) { f.Store(id, fault) }

func (f *readinessFaults) adjust(id cluster.NodeID, o *daemon.Options) {
	if id == 4 {
		return // behaves like an older release
	}
	o.Readiness = func(ctx context.Context, _ readiness.Request) (r readiness.Report, _ error) {
		switch fault, _ := f.LoadOrStore(id, ""); fault {
		case "":
		case "hang":
			<-ctx.Done()
			return r, ctx.Err()
		default:
			r.Problems = map[string]readiness.Problems{"vm:a": {{Severity: cluster.Blocker, Text: fault.(string)}}}
		}
		return r, nil
	}
}

func TestReadinessInStatus(t *testing.T) {
	var faults readinessFaults
	bubbleWith(t, 3, 2, faults.adjust, func(t *testing.T, c *daemontest.Cluster) {
		after := func(d time.Duration, want string) {
			t.Helper()
			c.Pass(d)
			for id := cluster.NodeID(1); id <= 3; id++ {
				if s := c.Service(id, "vm:a"); fmt.Sprint(s.NoFailoverTarget, s.NotReady) != want {
					t.Errorf("node %d shows %+v; want %s", id, s, want)
				}
			}
		}
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 1})
		after(5*time.Second, "false []")
		faults.set(2, "no secret")
		c.Node(2).RecheckVM("vm:a")
		after(3*time.Second, "false [{2 no secret}]")
		faults.set(3, "no bridge")
		const stranded = "true [{2 no secret} {3 no bridge}]"
		after(11*time.Minute, stranded)

		var sent atomic.Int32
		c.Net.BeforeSend(func(_ cluster.NodeID, data []byte) { sent.Add(int32(bytes.Count(data, []byte(`"Readiness"`)))) })
		faults.set(2, "hang") // the previous result stands
		after(21*time.Minute, stranded)
		if n := sent.Load(); n > 0 {
			t.Errorf("%d messages although no result changed", n)
		}

		c.Node(3).Leave()
		<-c.Node(3).Ended()
		c.Start(3)
		after(2*time.Minute, stranded)
		faults.set(3, "")
		after(70*time.Second, "false [{2 no secret}]")
	})
}

func TestReadinessNeverBlocksRecovery(t *testing.T) {
	for _, fault := range []string{"hang", "a wrong prediction"} {
		var faults readinessFaults
		for id := cluster.NodeID(1); id <= 3; id++ {
			faults.set(id, fault)
		}
		bubbleWith(t, 3, 2, faults.adjust, func(t *testing.T, c *daemontest.Cluster) {
			c.PowerOff(c.Service(1, "vm:a").Owner)
			c.Pass(15 * time.Second)
			if on, _ := c.World.Running("a"); len(on) != 1 {
				t.Errorf("%s: the VM runs on %v", fault, on)
			}
		})
	}
}

func TestDryRunUsesReadiness(t *testing.T) {
	var faults readinessFaults
	bubbleWith(t, 4, 3, faults.adjust, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 1})
		faults.set(2, "no secret")
		faults.set(3, "hang")
		for _, tc := range []struct {
			verb   cluster.Verb
			target cluster.NodeID
			result cluster.Result
			text   string
		}{
			{cluster.Migrate, 2, cluster.RunsOnOriginal, "would fail: no secret"},
			{cluster.Migrate, 2, cluster.RunsOnOriginal, "not ready: no secret"},
			{cluster.Relocate, 2, cluster.Success, "start vm:a on node2 (would fail: no secret)"}, // it starts elsewhere
			{cluster.Migrate, 3, cluster.Success, "vm:a on node3: readiness was not checked"},
			{cluster.Migrate, 4, cluster.Success, "older release"},
		} {
			a := act(t, c, 1, wire.Action{Verb: tc.verb, Service: "vm:a", Target: tc.target, DryRun: true}, tc.result)
			if got := fmt.Sprint(a.DryRun); !strings.Contains(got, tc.text) || a.Owner == 2 {
				t.Errorf("%s to node %d: %s, owner %d; want %q", tc.verb, tc.target, got, a.Owner, tc.text)
			}
		}
		runs(t, c, "a", 1)
	})
}
