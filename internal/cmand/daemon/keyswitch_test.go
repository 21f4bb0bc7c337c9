package daemon_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// switchAll is a reload that reaches every corosync.
func (r *keyrings) switchAll(cluster.NodeID) error {
	r.each(func(_ cluster.NodeID, n *keys) { n.used = n.loaded })
	return nil
}

// wantNewKey checks that all nodes use and keep the same new key.
func (r *keyrings) wantNewKey() {
	r.t.Helper()
	r.each(func(id cluster.NodeID, n *keys) {
		if len(n.used) != 256 || n.used != r.node[1].used || n.kept != n.used || n.waits != "" {
			r.t.Errorf("node %d uses %.6q and keeps %.6q, and %.6q waits", id, n.used, n.kept, n.waits)
		}
	})
}

func maintenanceOf(t *testing.T, c *daemontest.Cluster, id cluster.NodeID) cluster.Maintenance {
	st, err := c.Node(id).Status(t.Context())
	if err != nil {
		t.Error(err)
	}
	return st.Manager.Maintenance
}

func TestOnlineKeyChange(t *testing.T) {
	for _, before := range []cluster.Maintenance{"", cluster.InMaintenance} {
		keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
			if before != "" {
				c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.MaintenanceOn})
			}
			reloads := 0
			r.reload = func(id cluster.NodeID) error {
				if reloads++; maintenanceOf(t, c, 3) != cluster.InMaintenance {
					t.Error("corosync is reloaded outside maintenance mode")
				}
				if _, err := c.Node(3).Genkey(t.Context(), wire.Genkey{}); err == nil {
					t.Error("a second change begins during the first")
				}
				return r.switchAll(id)
			}
			for range 2 {
				if a, err := c.Node(2).Genkey(t.Context(), wire.Genkey{}); err != nil || !a.Active {
					t.Fatalf("Genkey = %+v, %v", a, err)
				}
				r.wantNewKey()
			}
			c.Pass(5 * time.Minute)
			if after := maintenanceOf(t, c, 1); after != before || reloads != 2 {
				t.Errorf("maintenance mode is %q after %d reloads; want %q after 2", after, reloads, before)
			}
		})
	}
}

// corosync can lose a member during the switch. Here it is the one that runs the VM.
func TestKeyChangeSurvivesALostMember(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		owner, starts := c.World.Running("a")
		boots := c.World.Boots(1)
		var once sync.Once
		r.reload = func(id cluster.NodeID) error {
			once.Do(func() {
				c.Net.Part(map[cluster.NodeID]int{1: 1})
				time.AfterFunc(50*time.Second, func() { c.Net.Part(nil) })
			})
			return r.switchAll(id)
		}
		if a, err := c.Node(2).Genkey(t.Context(), wire.Genkey{}); err != nil || !a.Active {
			t.Fatalf("Genkey = %+v, %v", a, err)
		}
		c.Pass(time.Minute)
		r.wantNewKey()
		if now, n := c.World.Running("a"); !owner.Has(1) || !now.Has(1) || n != starts || c.World.Boots(1) != boots || maintenanceOf(t, c, 1) != "" {
			t.Errorf("the VM ran on %v and runs on %v after %d starts; node1 booted %d times", owner, now, n-starts, c.World.Boots(1)-boots)
		}
	})
}

func TestKeyChangeOutlivesItsInitiator(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		r.reload = func(id cluster.NodeID) error {
			if id == 2 {
				return errors.New("corosync did not respond in time")
			}
			return r.switchAll(id)
		}
		go c.Node(2).Genkey(context.Background(), wire.Genkey{})
		c.Pass(5 * time.Second)
		c.Kill(2)
		c.Start(2)
		c.Pass(2 * time.Minute)
		r.wantNewKey()
	})
}

func TestUnconfirmedKeyChangeFencesNobody(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		boots := c.World.Boots(1)
		r.reload = func(cluster.NodeID) error {
			c.Net.Part(map[cluster.NodeID]int{1: 1})
			return nil
		}
		_, err := c.Node(2).Genkey(t.Context(), wire.Genkey{})
		c.Pass(time.Minute)
		if err == nil || !strings.Contains(err.Error(), "corosync-cfgtool -R") || maintenanceOf(t, c, 2) != cluster.InMaintenance {
			t.Errorf("Genkey = %v; want the remedy, and maintenance mode on", err)
		}
		if on, _ := c.World.Running("a"); !on.Has(1) || c.World.Boots(1) != boots {
			t.Errorf("the VM runs on %v; want it undisturbed on node1", on)
		}
	})
}
