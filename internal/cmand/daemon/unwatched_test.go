package daemon_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

const vmA = `<vm name="a"/>`

// releaseVM removes vm:a from cluster.conf, and leaves it running on node 1.
func releaseVM(t *testing.T, c *daemontest.Cluster) {
	t.Helper()
	act(t, c, 2, wire.Action{Verb: cluster.Freeze, Service: "vm:a"}, cluster.Success)
	push(t, c, 2, 2, `<vm name="other" autostart="0"/>`)
}

// startManually starts vm:a on a node without the cluster, and without a notification.
func startManually(c *daemontest.Cluster, id cluster.NodeID) {
	c.World.Lock()
	defer c.World.Unlock()
	c.World.Host(id).Defined["vm:a"] = true
	c.World.Host(id).Begin("vm:a", simhost.Run{Manual: true})
}

func loseNode(c *daemontest.Cluster, id cluster.NodeID) {
	c.PowerOff(id)
	c.Pass(time.Minute)
}

func restartNodes(c *daemontest.Cluster, ids ...cluster.NodeID) {
	for _, id := range ids {
		c.PowerOff(id)
	}
	c.Start(ids...)
	c.Pass(2 * time.Minute)
}

// wantWaiting requires that vm:a runs nowhere, and that its incident names the node that it waits for.
func wantWaiting(t *testing.T, c *daemontest.Cluster, holder cluster.NodeID) {
	t.Helper()
	c.Pass(2 * time.Minute)
	runs(t, c, "a")
	want := fmt.Sprintf("may have changed on node%d while it was not in cluster.conf", holder)
	if got := c.Service(2, "vm:a").Incident; got == nil || !strings.Contains(got.Cause, want) {
		t.Errorf("incident %+v; want %q", got, want)
	}
}

func wantTPMAnywhere(t *testing.T, c *daemontest.Cluster, want int) {
	t.Helper()
	on, _ := c.World.Running("a")
	if len(on) != 1 {
		t.Fatalf("the VM runs on %v; want one node", on)
	}
	wantTPM(t, c, on[0], want)
}

func TestUnwatchedRecordWaitsForItsHolder(t *testing.T) {
	// Each case changes the VM outside cluster.conf, loses its node, and adds it again.
	for name, history := range map[string]func(*testing.T, *daemontest.Cluster) (holder cluster.NodeID, written int){
		"released": func(t *testing.T, c *daemontest.Cluster) (cluster.NodeID, int) {
			releaseVM(t, c)
			written := writeTPM(c, 1)
			loseNode(c, 1)
			push(t, c, 2, 3, vmA)
			return 1, written
		},
		"disabled, removed and started manually": func(t *testing.T, c *daemontest.Cluster) (cluster.NodeID, int) {
			act(t, c, 2, wire.Action{Verb: cluster.Disable, Service: "vm:a"}, cluster.Success)
			push(t, c, 2, 2, "")
			startManually(c, 1)
			written := writeTPM(c, 1)
			loseNode(c, 1)
			push(t, c, 2, 3, vmA)
			return 1, written
		},
		"migrated manually": func(t *testing.T, c *daemontest.Cluster) (cluster.NodeID, int) {
			releaseVM(t, c)
			c.World.Kill("a")
			startManually(c, 3)
			c.Pass(11 * time.Second)
			written := writeTPM(c, 3)
			loseNode(c, 3)
			push(t, c, 2, 3, vmA)
			return 3, written
		},
		"cold starts before and after it is added": func(t *testing.T, c *daemontest.Cluster) (cluster.NodeID, int) {
			releaseVM(t, c)
			written := writeTPM(c, 1)
			loseNode(c, 1)
			restartNodes(c, 2, 3)
			push(t, c, 2, 3, vmA)
			restartNodes(c, 2, 3)
			return 1, written
		},
		"a node has missed the removal": func(t *testing.T, c *daemontest.Cluster) (cluster.NodeID, int) {
			loseNode(c, 3)
			releaseVM(t, c)
			written := writeTPM(c, 1)
			loseNode(c, 1)
			restartNodes(c, 2, 3)
			push(t, c, 3, 3, vmA)
			return 1, written
		},
		"removed while the cluster was down": func(t *testing.T, c *daemontest.Cluster) (cluster.NodeID, int) {
			c.Write(config(3, 2, ""), 1, 2, 3)
			restartNodes(c, 1, 2, 3)
			startManually(c, 1)
			written := writeTPM(c, 1)
			loseNode(c, 1)
			push(t, c, 2, 3, vmA)
			return 1, written
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				holder, written := history(t, c)
				wantWaiting(t, c, holder)
				c.Start(holder)
				c.Pass(time.Minute)
				wantTPMAnywhere(t, c, written)
			})
		})
	}
}

// With its holder present, a VM that is added again is protected at once, even if another node is away.
func TestHolderConfirmsUnwatchedRecord(t *testing.T) {
	for name, meanwhile := range map[string]func(*daemontest.Cluster){
		"unchanged": func(*daemontest.Cluster) {},
		"changed":   func(c *daemontest.Cluster) { writeTPM(c, 1) },
		"shut down": func(c *daemontest.Cluster) { writeTPM(c, 1); c.World.Kill("a"); loseNode(c, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				releaseVM(t, c)
				meanwhile(c)
				c.World.Lock()
				written := c.World.Host(1).TPM["vm:a"]
				c.World.Unlock()
				push(t, c, 2, 3, vmA)
				wantTPMAnywhere(t, c, written)
				if r := c.Service(2, "vm:a").Record; !r.Current() {
					t.Errorf("record status %+v; want a current record", r)
				}
				c.PowerOff(1)
				restartNodes(c, 2, 3)
				wantTPMAnywhere(t, c, written)
			})
		})
	}
}

func TestUnwatchedRecordWithoutItsHolder(t *testing.T) {
	for name, fate := range map[string]func(*testing.T, *daemontest.Cluster){
		"absent": func(*testing.T, *daemontest.Cluster) {},
		"removed from the cluster": func(t *testing.T, c *daemontest.Cluster) {
			text := strings.Replace(config(3, 4, vmA), `<clusternode name="node1" nodeid="1"/>`, "", 1)
			if a, err := c.Node(2).Update(t.Context(), "", "c", []byte(text)); err != nil || a.To != 4 {
				t.Fatalf("update = %+v, %v", a, err)
			}
		},
		"reinstalled": func(t *testing.T, c *daemontest.Cluster) {
			c.World.Lock()
			delete(c.World.Host(1).Defined, "vm:a")
			delete(c.World.Host(1).TPM, "vm:a")
			c.World.Unlock()
			c.Adjust = func(_ cluster.NodeID, o *daemon.Options) { o.StateDir = t.TempDir() }
			c.Start(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				recorded := writeTPM(c, 1)
				syncRecord(t, c, cluster.Success, "")
				releaseVM(t, c)
				writeTPM(c, 1)
				loseNode(c, 1)
				if st, err := c.Node(2).Status(t.Context()); err != nil || st.KeptRecords["vm:a"] != 1 {
					t.Errorf("kept records %v, %v; want vm:a to await node 1", st.KeptRecords, err)
				}
				push(t, c, 2, 3, vmA)
				fate(t, c)
				wantWaiting(t, c, 1)
				act(t, c, 2, wire.Action{Verb: cluster.Disable, Service: "vm:a"}, cluster.Success)
				if got, err := c.Node(2).RestoreRecord(t.Context(), wire.RestoreRecord{Service: "vm:a", Copy: "current"}); err != nil || got.Result != cluster.Success {
					t.Fatalf("restore = %+v, %v", got, err)
				}
				act(t, c, 2, wire.Action{Verb: cluster.Enable, Service: "vm:a"}, cluster.Success)
				wantTPM(t, c, 2, recorded)
			})
		})
	}
}

// A VM that no member has defined any more may run elsewhere. That also holds if the cluster restarts before its first start.
func TestReturnedVMWithoutADefinition(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		releaseVM(t, c)
		c.World.Kill("a")
		c.World.Lock()
		for _, id := range []cluster.NodeID{1, 2, 3} {
			delete(c.World.Host(id).Defined, "vm:a")
		}
		c.World.Unlock()
		push(t, c, 2, 3, `<vm name="a" autostart="0"/>`)
		restartNodes(c, 1, 2, 3)
		act(t, c, 2, wire.Action{Verb: cluster.Enable, Service: "vm:a"}, cluster.Failure)
		runs(t, c, "a")
		act(t, c, 2, wire.Action{Verb: cluster.Disable, Service: "vm:a"}, cluster.Success)
		act(t, c, 2, wire.Action{Verb: cluster.Enable, Service: "vm:a"}, cluster.Success)
		runs(t, c, "a", 2)
	})
}
