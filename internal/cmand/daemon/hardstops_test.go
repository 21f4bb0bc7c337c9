package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// stopsOfA returns the hard stops of vm:a that a node knows, oldest first.
func stopsOfA(t *testing.T, c *daemontest.Cluster, id cluster.NodeID) []hardstop.Stop {
	stops, _ := c.Node(id).HardStops(t.Context())
	stops = slices.DeleteFunc(stops, func(s hardstop.Stop) bool { return s.Service != "vm:a" })
	slices.SortFunc(stops, func(a, b hardstop.Stop) int { return int(a.Since - b.Since) })
	return stops
}

// wantStops checks that each running node has the same account of vm:a.
func wantStops(t *testing.T, c *daemontest.Cluster, want ...string) {
	t.Helper()
	for id := cluster.NodeID(1); id <= 3; id++ {
		if c.Node(id) == nil {
			continue
		}
		var got []string
		for _, s := range stopsOfA(t, c, id) {
			if got = append(got, fmt.Sprint(s.Kind, " on ", s.Node)); s.RestartedOn == 0 {
				t.Errorf("node %d knows of no restart after %+v", id, s)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("node %d has the stops %q; want %q", id, got, want)
		}
		wantStopsInHistory(t, c, id)
	}
}

// wantStopsInHistory checks that a node's history of vm:a tells each hard stop with its cause and its restart.
func wantStopsInHistory(t *testing.T, c *daemontest.Cluster, id cluster.NodeID) {
	t.Helper()
	past, _ := c.Node(id).History(t.Context(), "vm:a")
	told := slices.DeleteFunc(past, func(e cluster.Entry) bool { return e.What != "hard-stop" })
	stops := slices.DeleteFunc(stopsOfA(t, c, id), func(s hardstop.Stop) bool { return !s.NeedsMessage() })
	causes := map[hardstop.Kind]string{hardstop.Fenced: "was fenced at", hardstop.HostDown: "went down",
		hardstop.Died: "switched off hard", hardstop.Destroyed: "switched off hard"}
	tells := func(e cluster.Entry, s hardstop.Stop) bool {
		return e.From == s.Node && e.To == s.RestartedOn && strings.Contains(e.Reason, causes[s.Kind]) && strings.Contains(e.Reason, "Restarted on")
	}
	if !slices.EqualFunc(told, stops, tells) {
		t.Fatalf("the history of node %d tells %+v; want %+v", id, told, stops)
	}
}

func leaveAndStart(c *daemontest.Cluster, ids ...cluster.NodeID) {
	for _, id := range ids {
		c.Node(id).Leave()
	}
	for _, id := range ids {
		<-c.Node(id).Ended()
		c.PowerOff(id)
	}
	c.Start(ids...)
}

func powerCycle(c *daemontest.Cluster, off []cluster.NodeID, on ...cluster.NodeID) {
	for _, id := range off {
		c.PowerOff(id)
	}
	c.Pass(3 * time.Minute)
	c.Start(on...)
}

// endings are the ways in which a run of vm:a can end. Each returns the kind of its stop, or "" if it is no hard one.
var endings = []struct {
	name string
	end  func(t *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind
}{
	{"its host fails", func(_ *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		powerCycle(c, []cluster.NodeID{owner}, owner)
		return hardstop.Fenced
	}},
	{"its host returns before it is fenced", func(_ *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		c.World.Break(owner, true)
		powerCycle(c, []cluster.NodeID{owner}, owner)
		c.Pass(time.Second)
		c.World.Break(owner, false)
		return hardstop.HostDown
	}},
	{"all hosts lose power", func(_ *testing.T, c *daemontest.Cluster, _ cluster.NodeID) hardstop.Kind {
		powerCycle(c, []cluster.NodeID{1, 2, 3}, 1, 2, 3)
		return hardstop.HostDown
	}},
	{"all lose power, and its host returns late", func(t *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		failed := time.Now()
		powerCycle(c, []cluster.NodeID{1, 2, 3}, cluster.NodeIDs{1, 2, 3}.Without(owner)...)
		c.Pass(3 * time.Minute)
		stops := stopsOfA(t, c, owner%3+1)
		if len(stops) == 0 || failed.Sub(time.UnixMilli(stops[len(stops)-1].At)).Abs() > time.Minute {
			t.Errorf("without the owner, the stops are %+v; want one at %v", stops, failed.UnixMilli())
		}
		c.Start(owner)
		return hardstop.Fenced
	}},
	{"its host destroys it without quorum, and is fenced", func(t *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		c.World.Break(owner, true)
		c.Net.Part(map[cluster.NodeID]int{owner: 1})
		c.Pass(time.Second)
		c.Node(owner).ReportPowerOff(t.Context(), "vm:a", nil)
		c.World.Break(owner, false)
		c.Pass(2 * time.Minute)
		c.Net.Part(nil)
		c.Start(owner)
		return hardstop.Fenced
	}},
	{"QEMU crashes", func(_ *testing.T, c *daemontest.Cluster, _ cluster.NodeID) hardstop.Kind {
		c.World.Kill("a")
		return hardstop.Died
	}},
	{"its shutdown times out", func(t *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		c.Node(owner).ReportPowerOff(t.Context(), "vm:a", errors.New("the guest did not shut down"))
		act(t, c, owner, wire.Action{Verb: cluster.Restart, Service: "vm:a"}, cluster.Success)
		return hardstop.Destroyed
	}},
	{"it is relocated", func(t *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		act(t, c, owner, wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: owner%3 + 1}, cluster.Success)
		return ""
	}},
	{"it migrates, and its former host fails", func(t *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		act(t, c, owner, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: owner%3 + 1}, cluster.Success)
		c.Pass(2 * time.Second)
		powerCycle(c, []cluster.NodeID{owner}, owner)
		return ""
	}},
	{"its cmand is killed", func(_ *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		c.Kill(owner)
		c.Start(owner)
		return ""
	}},
	{"its host reboots", func(_ *testing.T, c *daemontest.Cluster, owner cluster.NodeID) hardstop.Kind {
		leaveAndStart(c, owner)
		return ""
	}},
	{"all hosts reboot", func(_ *testing.T, c *daemontest.Cluster, _ cluster.NodeID) hardstop.Kind {
		leaveAndStart(c, 1, 2, 3)
		return ""
	}},
}

// TestHardStopsAreToldOnce is I32: after any series of events, every member knows each hard stop once, and no other.
func TestHardStopsAreToldOnce(t *testing.T) {
	for seed := range prereq.ByTier[uint64](2, 100) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				var want []string
				for _, i := range rand.New(rand.NewPCG(seed, 32)).Perm(len(endings)) {
					t.Log(endings[i].name)
					owner := c.Service(1, "vm:a").Owner
					if kind := endings[i].end(t, c, owner); kind != "" {
						want = append(want, fmt.Sprint(kind, " on ", owner))
					}
					c.Pass(time.Minute)
					wantStops(t, c, want...)
				}
			})
		})
	}
}

func TestPowerFailureIsInEveryHistory(t *testing.T) {
	for _, ownerReturns := range []bool{true, false} {
		bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
			back := cluster.NodeIDs{1, 2, 3}
			if !ownerReturns {
				back = back.Without(c.Service(1, "vm:a").Owner)
			}
			powerCycle(c, []cluster.NodeID{1, 2, 3}, back...)
			c.Pass(2 * time.Minute)
			for _, id := range back {
				entries, _ := c.Node(id).History(t.Context(), "vm:a")
				entries = slices.DeleteFunc(entries, func(e cluster.Entry) bool { return e.What != "destroy" })
				if len(entries) != 1 || !strings.Contains(entries[0].Reason, "went down without a shutdown") {
					t.Errorf("with the nodes %v, the power-offs on node %d are %+v; want one", back, id, entries)
				}
			}
		})
	}
}

func TestOneMemberDelivers(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Kill("a")
		c.Pass(time.Minute)
		for i, step := range []struct {
			on   cluster.NodeID
			step wire.DeliveryStep
			at   int64
			want wire.Verdict
		}{
			{1, wire.StepClaim, 10, wire.VerdictSend},
			{2, wire.StepClaim, 10, wire.VerdictWait},
			{1, wire.StepFailed, 20, ""},
			{3, wire.StepClaim, 10, wire.VerdictSend},
			{3, "", 0, ""}, // the holder fails
			{2, wire.StepClaim, 10, wire.VerdictSend},
			{2, wire.StepSent, 20, ""},
			{1, wire.StepClaim, 10, wire.VerdictSent},
			{1, wire.StepClaim, 30, wire.VerdictSend}, // the alarm has returned
		} {
			if step.step == "" {
				c.PowerOff(step.on)
				c.Pass(time.Second)
				continue
			}
			d := wire.Delivery{Step: step.step, Script: "mail", Subject: "s", At: step.at, Stops: stopsOfA(t, c, step.on)[:1]}
			if got, err := c.Node(step.on).Deliver(t.Context(), d); err != nil || got.Verdict != step.want {
				t.Errorf("step %d = %q, %v; want %q", i, got.Verdict, err, step.want)
			}
		}
		c.Start(3)
		c.Pass(time.Minute)
		if told := stopsOfA(t, c, 3)[0].Told; !slices.Equal(told, []string{"mail"}) {
			t.Errorf("the node that was away has told = %q; want mail", told)
		}
	})
}

// lateReader delivers an event without a reason before that of each stop, as libvirt does for a transient VM.
type lateReader struct{ daemon.Hypervisor }

func (h lateReader) Watch(ctx context.Context, f func(cluster.VMEvent)) error {
	return h.Hypervisor.Watch(ctx, func(ev cluster.VMEvent) {
		f(cluster.VMEvent{VM: cluster.VM{Name: ev.VM.Name, State: ev.VM.State}})
		f(ev)
	})
}

func TestEventOfTheStopGivesTheReason(t *testing.T) {
	late := func(_ cluster.NodeID, o *daemon.Options) { o.Hypervisor = lateReader{o.Hypervisor} }
	bubbleWith(t, 3, 2, late, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Kill("a")
		c.Pass(time.Minute)
		if stops := stopsOfA(t, c, 2); len(stops) != 1 || stops[0].Reason != "the QEMU process died" {
			t.Errorf("the stops are %+v; want one crash", stops)
		}
	})
}

// checkFirst has a status check find a VM shut off, whose notifications never arrive.
type checkFirst struct{ daemon.Hypervisor }

func (checkFirst) Watch(ctx context.Context, _ func(cluster.VMEvent)) error {
	<-ctx.Done()
	return ctx.Err()
}

func (h checkFirst) Check(ctx context.Context, svc conf.Service, deep bool) (cluster.Health, error) {
	health, err := h.Hypervisor.Check(ctx, svc, deep)
	if !health.OK {
		health.Detail = "shut off, shutdown: the guest shut itself down"
	}
	return health, err
}

func TestStatusCheckFindsAHardStop(t *testing.T) {
	first := func(_ cluster.NodeID, o *daemon.Options) { o.Hypervisor = checkFirst{o.Hypervisor} }
	bubbleWith(t, 3, 2, first, func(t *testing.T, c *daemontest.Cluster) {
		owner := c.Service(1, "vm:a").Owner
		c.World.Kill("a")
		c.Pass(2 * time.Minute)
		wantStops(t, c, fmt.Sprint("died on ", owner))
	})
}

// A node that has failed does not know that the others have shut their guests down since.
func TestReturningNodeForgetsTheRunsOfOthers(t *testing.T) {
	for _, away := range []time.Duration{time.Minute, hardstop.Recent} {
		bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
			owner := c.Service(1, "vm:a").Owner
			others := cluster.NodeIDs{1, 2, 3}.Without(owner)
			c.PowerOff(others[0])
			c.Pass(time.Minute)
			running := []*daemontest.Node{c.Node(owner), c.Node(others[1])}
			for _, n := range running {
				n.Leave()
			}
			for _, n := range running {
				<-n.Ended()
			}
			powerCycle(c, []cluster.NodeID{owner, others[1]})
			c.Pass(away)
			c.Start(others...)
			c.Pass(3 * time.Minute)
			stops, _ := c.Node(others[0]).HardStops(t.Context())
			if !slices.ContainsFunc(stops, func(s hardstop.Stop) bool { return s.Node == owner && s.Kind == hardstop.Fenced }) {
				t.Fatalf("the stops are %+v; want the fencing of the absent node %d", stops, owner)
			}
			wantStops(t, c)
		})
	}
}
