package daemon_test

import (
	"errors"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// forgetKeys leaves the nodes with a derived key.
func (r *keyrings) forgetKeys() {
	r.each(func(_ cluster.NodeID, n *keys) { *n = keys{used: "name"} })
}

func TestDerivedKeyIsReplacedWhenAllAreMembers(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		c.Node(3).Leave()
		c.Pass(time.Minute)
		_, starts := c.World.Running("a")
		reloads, answered := 0, make(chan wire.Answer, 1)
		r.reload = func(id cluster.NodeID) error {
			reloads++
			go func() {
				a, _ := c.Node(2).Act(t.Context(), wire.Action{Verb: cluster.Enable, Service: "vm:a"})
				answered <- a
			}()
			time.Sleep(2 * time.Second)
			return r.switchAll(id)
		}
		r.forgetKeys()
		c.Pass(time.Hour)
		if reloads != 0 || r.waiting(1, 2) != "" {
			t.Fatal("the key is changed without node3")
		}
		c.Start(3)
		c.Pass(time.Hour)
		r.wantNewKey()
		if _, n := c.World.Running("a"); reloads != 1 || n != starts || maintenanceOf(t, c, 1) != "" {
			t.Errorf("%d reloads, %d starts, maintenance mode %q", reloads, n-starts, maintenanceOf(t, c, 1))
		}
		if a := <-answered; a.Result == cluster.TryAgain {
			t.Errorf("a request during the change is refused: %+v", a)
		}
	})
}

func TestAutomaticKeyChangeEndsItsMaintenanceMode(t *testing.T) {
	for name, fault := range map[string]func(*daemontest.Cluster){
		"its cmand restarts": func(c *daemontest.Cluster) { c.Kill(1); c.Start(1) },
		"its host fails":     func(c *daemontest.Cluster) { c.PowerOff(1) },
	} {
		t.Run(name, func(t *testing.T) {
			keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
				r.reload = func(id cluster.NodeID) error {
					if id == 1 {
						return errors.New("corosync did not respond in time")
					}
					return r.switchAll(id)
				}
				r.forgetKeys()
				c.Pass(15 * time.Second)
				if maintenanceOf(t, c, 2) != cluster.InMaintenance {
					t.Fatal("the change has not begun")
				}
				fault(c)
				c.Pass(5 * time.Minute)
				if on, _ := c.World.Running("a"); len(on) != 1 || maintenanceOf(t, c, 2) != "" {
					t.Errorf("the VM runs on %v, and maintenance mode is %q", on, maintenanceOf(t, c, 2))
				}
			})
		})
	}
}

func TestAutomaticKeyChangeKeepsThePendingKeyThatIsInUse(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		r.each(func(_ cluster.NodeID, n *keys) { *n = keys{used: "stored", waits: "stored"} })
		c.Pass(time.Minute)
		r.each(func(id cluster.NodeID, n *keys) {
			if n.kept != "stored" || n.waits != "" {
				t.Errorf("node %d keeps %.6q, and %.6q waits", id, n.kept, n.waits)
			}
		})
	})
}
