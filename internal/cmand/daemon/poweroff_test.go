package daemon_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

func TestForcedPowerOffIsInEveryHistory(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(2).ReportPowerOff(t.Context(), "vm:a", errors.New("the VM is paused"))
		c.Pass(time.Second)
		for id := cluster.NodeID(1); id <= 3; id++ {
			entries, _ := c.Node(id).History(t.Context(), "vm:a")
			if e := entries[len(entries)-1]; e.What != "destroy" || e.From != 2 || e.Reason != "forced power-off: the VM is paused" {
				t.Errorf("the last entry on node %d is %+v", id, e)
			}
		}
	})
}

func TestPowerOffIsRecordedOnce(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		owner := c.Service(1, "vm:a").Owner
		c.Net.Part(map[cluster.NodeID]int{owner: 1})
		c.Pass(100 * time.Millisecond)
		for _, service := range []string{"vm:a", "vm:nested"} { // the manager records only the first
			c.Node(owner).ReportPowerOff(t.Context(), service, nil)
			c.Pass(100 * time.Millisecond)
			entries, _ := c.Node(owner).History(t.Context(), service)
			if entries = slices.DeleteFunc(entries, func(e cluster.Entry) bool { return e.What != "destroy" }); len(entries) != 1 {
				t.Errorf("the power-offs of %s are %+v; want one", service, entries)
			}
		}
	})
}

func TestKillByTheWatchdogIsInTheHistory(t *testing.T) {
	kills := make(chan []watchdog.Kill, 1)
	withKills := func(id cluster.NodeID, o *daemon.Options) {
		o.WatchdogKills = func() []watchdog.Kill {
			if id != 1 || len(kills) == 0 {
				return nil
			}
			return <-kills
		}
	}
	bubbleWith(t, 3, 2, withKills, func(t *testing.T, c *daemontest.Cluster) {
		recorded := func() bool {
			entries, _ := c.Node(1).History(t.Context(), "vm:a")
			return slices.ContainsFunc(entries, func(e cluster.Entry) bool { return e.What == "destroy" && strings.Contains(e.Reason, "watchdog") })
		}
		c.World.Kill("a")
		if c.Pass(10 * time.Second); recorded() {
			t.Error("a crash counts as a kill by the watchdog")
		}
		kills <- []watchdog.Kill{{VM: "a", At: time.Now()}}
		if c.Pass(10 * time.Second); !recorded() {
			t.Error("the history lacks the kill")
		}
		kills <- []watchdog.Kill{{VM: "a", At: time.Now(), Lapsed: true}}
		c.Pass(10 * time.Second)
		entries, _ := c.Node(1).History(t.Context(), "vm:a")
		if !slices.ContainsFunc(entries, func(e cluster.Entry) bool { return strings.Contains(e.Reason, "the short lease lapsed") }) {
			t.Errorf("the history does not name the lapse: %v", entries)
		}
	})
}

var suspended = cluster.Health{OK: true, Fault: cluster.FaultSuspended, Detail: "paused, user"}

func TestSuspendedShowsOnEveryNode(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		for _, health := range []cluster.Health{suspended, {OK: true}} {
			c.World.Ail("a", health)
			c.Pass(time.Minute)
			for id := cluster.NodeID(1); id <= 3; id++ {
				if s := c.Service(id, "vm:a"); s.State != cluster.Started || s.Suspended != (health == suspended) {
					t.Errorf("node %d shows %+v for a guest with %+v", id, s, health)
				}
			}
		}
	})
}

// shutdowns counts the graceful stops, which resume a suspended guest.
type shutdowns struct {
	simhost.Hypervisor
	count int
}

func (h *shutdowns) Stop(ctx context.Context, svc conf.Service) error {
	h.count++
	return h.Hypervisor.Stop(ctx, svc)
}

func TestSuspendedDuplicateIsNotResumed(t *testing.T) {
	doc, err := conf.Parse("cluster.conf", []byte(`<cluster name="c" config_version="1"><clusternodes>
<clusternode name="n" nodeid="1"/></clusternodes><rm><vm name="a"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	for elsewhere, want := range map[bool]int{false: 1, true: 0} {
		h := &shutdowns{Hypervisor: simhost.Hypervisor{Host: simhost.NewWorld().Host(1)}}
		h.Begin("vm:a", simhost.Run{Health: suspended})
		task := &local.Task{Action: rgmanager.Stop{On: 1, Service: "vm:a"}, Conf: c, Stop: local.StopContext{Elsewhere: elsewhere}}
		(&daemon.Executor{Hypervisor: h}).Execute(t.Context(), task)
		if h.count != want || len(h.Runs) > 0 {
			t.Errorf("elsewhere %v: %d shutdowns, and %v still runs; want %d", elsewhere, h.count, h.Names(), want)
		}
	}
}
