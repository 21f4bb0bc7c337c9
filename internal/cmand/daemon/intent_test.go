package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

const intentVMs = `<vm name="a"/><vm name="b"/><vm name="c" autostart="0"/>`

// wantSummary compares the services, drained nodes and lock that node 1 shows.
func wantSummary(t *testing.T, c *daemontest.Cluster, want string) {
	t.Helper()
	st, err := c.Node(1).Status(t.Context())
	var parts []string
	for _, s := range st.Services {
		parts = append(parts, strings.TrimSpace(fmt.Sprint(s.State, " ", s.Flags)))
	}
	for _, m := range st.Members {
		if m.Drained {
			parts = append(parts, fmt.Sprint("drained ", m.ID))
		}
	}
	if st.Manager.Locked {
		parts = append(parts, "locked")
	}
	if got := strings.Join(parts, ", "); got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// restartAll stops three daemons in the given way and starts them again.
func restartAll(c *daemontest.Cluster, stop func(cluster.NodeID)) {
	for id := range cluster.NodeID(3) {
		stop(id + 1)
	}
	c.Start(1, 2, 3)
	c.Pass(time.Minute)
}

func TestIntentSurvives(t *testing.T) {
	coldStart := func(c *daemontest.Cluster) { restartAll(c, c.PowerOff) }
	const held, released = "disabled, stopped frozen, stopped, drained 3, locked", "disabled, started, started, drained 3"
	for _, tt := range []struct {
		name, attribute string
		event           func(*daemontest.Cluster)
		after, released string
	}{
		{"daemon restart", "", func(c *daemontest.Cluster) { restartAll(c, c.Kill) },
			"disabled, started frozen, started, drained 3, locked", released},
		{"quorum loss", "", func(c *daemontest.Cluster) {
			c.Net.Part(map[cluster.NodeID]int{2: 1, 3: 2})
			c.Pass(20 * time.Second)
			c.Net.Part(nil)
			c.Pass(time.Minute)
		}, held, released},
		{"cold start", "", coldStart, "started, started, disabled", "started, started, disabled"},
		{"cold start with remember_state", ` remember_state="1"`, coldStart, held, released},
	} {
		t.Run(tt.name, func(t *testing.T) {
			onDisks(t, intentVMs, disksOf(3), func(t *testing.T, c *daemontest.Cluster) {
				c.Write(strings.Replace(config(3, 1, intentVMs), "<rm", "<rm"+tt.attribute, 1), 1, 2, 3)
				c.World.Define("b", 1)
				c.World.Define("c", 1)
				c.Start(1, 2, 3)
				c.Pass(time.Minute)
				for _, a := range []wire.Action{{Verb: cluster.Drain, Target: 3}, {Verb: cluster.Disable, Service: "vm:a"},
					{Verb: cluster.Freeze, Service: "vm:b"}, {Verb: cluster.Enable, Service: "vm:c"}, {Verb: cluster.Lock}} {
					act(t, c, 1, a, cluster.Success)
				}
				tt.event(c)
				wantSummary(t, c, tt.after)
				act(t, c, 1, wire.Action{Verb: cluster.Unlock}, cluster.Success)
				act(t, c, 1, wire.Action{Verb: cluster.Unfreeze, Service: "vm:b"}, cluster.Success)
				c.Pass(10 * time.Second)
				wantSummary(t, c, tt.released)
			})
		})
	}
}

// A request succeeds only when a quorum has stored it. The newest copy wins over a stale one.
func TestIntentOnFullDisks(t *testing.T) {
	disks, disable := disksOf(3), wire.Action{Verb: cluster.Disable, Service: "vm:a"}
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		disks[1].Fill(true)
		disks[2].Fill(true)
		if got := act(t, c, 3, disable, cluster.Warning); !strings.Contains(got.Problem, "too few nodes have saved") {
			t.Errorf("the warning is %q", got.Problem)
		}
		runs(t, c, "a")
		disks[2].Fill(false)
		act(t, c, 3, disable, cluster.Success)
		restartAll(c, c.Kill)
		wantSummary(t, c, "disabled")
	})
}

// Orders given under the previous release are stored by the rolling upgrade. One readable
// copy is enough.
func TestIntentAfterUpgrade(t *testing.T) {
	versions := replica.Versions{Oldest: rgmanager.OldestProtocol, Newest: rgmanager.OldestProtocol}
	damage := map[cluster.NodeID]string{}
	adjust := func(id cluster.NodeID, o *daemon.Options) {
		if o.Self.Versions = versions; damage[id] != "" {
			if err := os.WriteFile(filepath.Join(o.StateDir, "intent.json"), []byte(damage[id]), 0o644); err != nil {
				t.Error(err)
			}
		}
	}
	bubbleWith(t, 3, 2, adjust, func(t *testing.T, c *daemontest.Cluster) {
		act(t, c, 1, wire.Action{Verb: cluster.Disable, Service: "vm:a"}, cluster.Success)
		versions = replica.Spoken()
		for id := range cluster.NodeID(3) {
			c.Kill(id + 1)
			c.Start(id + 1)
			c.Pass(30 * time.Second)
		}
		damage[2], damage[3] = `{"Format":`, `{"Format":1,"Cluster":"another","Revision":{"Epoch":99},"Locked":true}`
		restartAll(c, c.Kill)
		wantSummary(t, c, "disabled")
	})
}
