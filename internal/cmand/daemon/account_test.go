package daemon_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/testing/daemontest"
)

func entriesOfKind(t *testing.T, c *daemontest.Cluster, id cluster.NodeID, kind cluster.EntryKind) []cluster.Entry {
	all, _ := c.Node(id).History(t.Context(), "")
	return slices.DeleteFunc(all, func(e cluster.Entry) bool { return e.What != kind })
}

func TestAccountOfALostNodeOutlastsARestart(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 3})
		c.World.Break(3, true)
		lost := time.Now()
		c.Net.Part(map[cluster.NodeID]int{3: 1})
		c.Pass(time.Second)
		c.Node(3).ReportPowerOff(t.Context(), "vm:a", nil)
		c.Pass(2 * time.Minute)
		c.Kill(1)
		c.Kill(2)
		c.Start(1, 2)
		c.World.Break(3, false)
		c.Pass(2 * time.Minute)
		c.Net.Part(nil)
		c.Start(3)
		c.Pass(time.Minute)

		isLoss := func(at int64, why string) bool {
			return lost.Sub(time.UnixMilli(at)).Abs() < 30*time.Second && strings.Contains(why, "left the cluster unexpectedly")
		}
		fencings := entriesOfKind(t, c, 1, cluster.EntryFence)
		if e := fencings[len(fencings)-1]; !isLoss(e.Began, e.Reason) {
			t.Errorf("the history has %+v; want the loss at %d", e, lost.UnixMilli())
		}
		stops, _ := c.Node(1).HardStops(t.Context())
		e := hardstop.Events(stops)[0]
		outcomes := e.Outcomes(hardstop.Style{Clock: time.Time.String, Node: cluster.NodeID.String, List: cluster.Abbreviate})
		if !isLoss(e.At, e.Reason) || !strings.Contains(outcomes[0], "by the node itself") {
			t.Errorf("the account is %+v, %q; want the loss at %d, and the end of the guest", e, outcomes, lost.UnixMilli())
		}
	})
}

func TestRunningGuestIsNamedWhileAFencingIsDue(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 1})
		c.World.Break(3, true)
		c.PowerOff(3)
		c.Pass(10 * time.Second)
		c.Kill(1)
		c.Kill(2)
		c.Start(1, 2)
		c.Pass(10 * time.Second)
		const want = "it was found running on node1; the cluster manages it again after the fencing or return of node3"
		if got := c.Service(1, "vm:a").Incident; got == nil || got.Cause != want {
			t.Errorf("the incident is %+v; want %q", got, want)
		}
	})
}

func TestFailedMoveNamesItsTarget(t *testing.T) {
	bubble(t, 2, 2, func(t *testing.T, c *daemontest.Cluster) {
		from := c.Service(1, "vm:a").Owner
		c.World.Inject("migrate", "vm:a", 0, simhost.Cleanly)
		c.World.Inject("start", "vm:a", 3-from, simhost.Cleanly)
		for _, verb := range []cluster.Verb{cluster.Migrate, cluster.Relocate} {
			act(t, c, 1, wire.Action{Verb: verb, Service: "vm:a", Target: 3 - from}, cluster.RunsOnOriginal)
			c.Pass(time.Second)
			if e := entriesOfKind(t, c, 1, verb.Entry())[0]; e.From != from || e.To != 3-from {
				t.Errorf("the history has %+v; want the way from %d to %d", e, from, 3-from)
			}
		}
	})
}

// silentSource never reports the result of a migration.
type silentSource struct {
	daemon.Hypervisor
	switchesOver bool
}

func (h silentSource) Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (bool, error) {
	if h.switchesOver {
		h.Hypervisor.Migrate(ctx, svc, node, progress)
	}
	<-ctx.Done()
	return false, ctx.Err()
}

func TestSourceFailsAtTheSwitchover(t *testing.T) {
	for _, kind := range []hardstop.Kind{hardstop.Fenced, hardstop.HostDown} {
		for _, arrived := range []bool{false, true} {
			t.Run(fmt.Sprint(kind, ", arrived ", arrived), func(t *testing.T) {
				adjust := func(_ cluster.NodeID, o *daemon.Options) { o.Hypervisor = silentSource{o.Hypervisor, arrived} }
				bubbleWith(t, 3, 2, adjust, func(t *testing.T, c *daemontest.Cluster) {
					from := c.Service(1, "vm:a").Owner
					to := from%3 + 1
					go c.Node(to).Act(t.Context(), wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: to})
					c.Pass(20 * time.Second)
					c.World.Break(from, kind == hardstop.HostDown)
					powerCycle(c, []cluster.NodeID{from}, from)
					c.Pass(time.Minute)
					if !arrived {
						wantStops(t, c, fmt.Sprint(kind, " on ", from))
						return
					}
					runs(t, c, "a", to)
					wantStops(t, c)
					for _, id := range []cluster.NodeID{from, to} {
						if got := entriesOfKind(t, c, id, cluster.EntryDestroy); len(got) > 0 {
							t.Errorf("the history of node %d has %+v", id, got)
						}
					}
					powerCycle(c, []cluster.NodeID{to}, to)
					c.Pass(time.Minute)
					wantStops(t, c, fmt.Sprint("fenced on ", to))
				})
			})
		}
	}
}
