package daemon_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// onDisks is bubble with a disk for each node that can fail.
func onDisks(t *testing.T, rm string, disks map[cluster.NodeID]*daemontest.Disk, test func(t *testing.T, c *daemontest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		n := len(disks)
		c := daemontest.New(t, n/2+1)
		defer c.Close()
		defer func() {
			for _, d := range disks {
				d.Hang(false)
			}
		}()
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) { o.Disk = disks[id].Files() }
		c.World.Define("a", 1)
		for id := range disks {
			c.Write(config(n, 1, rm), id)
		}
		test(t, c)
	})
}

func disksOf(n int) map[cluster.NodeID]*daemontest.Disk {
	disks := map[cluster.NodeID]*daemontest.Disk{}
	for id := cluster.NodeID(1); id <= cluster.NodeID(n); id++ {
		disks[id] = &daemontest.Disk{}
	}
	return disks
}

// calm fails when a node was fenced, or is not taken for a member.
func calm(t *testing.T, c *daemontest.Cluster, at cluster.NodeID) {
	t.Helper()
	st, err := c.Node(at).Status(t.Context())
	if err != nil || !st.Quorate || len(st.Fencing) > 0 {
		t.Fatalf("node %d shows %+v, %v", at, st, err)
	}
	for _, m := range st.Members {
		if !m.Manager || c.World.Boots(m.ID) > 0 {
			t.Errorf("node %d shows %+v, whose power was cut %d times", at, m, c.World.Boots(m.ID))
		}
	}
}

// Hundreds of definitions on a slow disk: the loop waits for none of them, and
// a cmand that is started anew writes none again.
func TestSlowDisk(t *testing.T) {
	vms := prereq.ByTier(50, 300)
	var rm strings.Builder
	for i := range vms {
		fmt.Fprintf(&rm, `<vm name="m%d"/>`, i)
	}
	disks := disksOf(3)
	onDisks(t, rm.String(), disks, func(t *testing.T, c *daemontest.Cluster) {
		for id, d := range disks {
			d.Slow(40 * time.Millisecond)
			for i := range vms {
				c.World.Define(fmt.Sprint("m", i), id)
			}
			c.Start(id)
		}
		c.Pass(5 * time.Minute)
		calm(t, c, 2)
		before, _ := disks[1].Syncs()
		if before < vms {
			t.Errorf("%d syncs for %d definitions", before, vms)
		}
		c.Kill(1)
		c.Pass(2 * time.Second)
		c.Start(1)
		c.Pass(5 * time.Second)
		calm(t, c, 1)
		calm(t, c, 2)
		c.Pass(time.Minute)
		after, _ := disks[1].Syncs()
		if after > before+10 {
			t.Errorf("%d syncs after a restart, for definitions that are kept", after-before)
		}
		for id, d := range disks {
			if all, onLoop := d.Syncs(); onLoop > 0 {
				t.Errorf("node %d: the loop waited for %d of %d syncs", id, onLoop, all)
			}
		}
	})
}

// The members wait briefly for a disk that hangs while the cluster forms. Nothing starts, and nobody is fenced.
func TestDiskHangsWhenTheClusterForms(t *testing.T) {
	disks := disksOf(3)
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		disks[1].Hang(true)
		c.Start(1, 2, 3)
		c.Pass(9 * time.Second)
		calm(t, c, 1)
		calm(t, c, 2)
		runs(t, c, "a")
		disks[1].Hang(false)
		c.Pass(10 * time.Second)
		calm(t, c, 2)
		runs(t, c, "a", 1)
	})
}

// A hung disk delays the services only briefly. Its node can run services again after the repair.
func TestDiskHangsForGood(t *testing.T) {
	disks := disksOf(3)
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Define("a", 2)
		disks[1].Hang(true)
		c.Start(1, 2, 3)
		c.Pass(20 * time.Second)
		runs(t, c, "a", 2)
		c.Pass(5 * time.Minute)
		disks[1].Hang(false)
		c.Pass(3 * time.Minute)
		if st, err := c.Node(2).Status(t.Context()); c.Node(1).Err != nil || err != nil || st.Member(1).Problem != "" {
			t.Errorf("node 1 has ended with %v; node 2 shows %+v, %v", c.Node(1).Err, st, err)
		}
		calm(t, c, 1)
		runs(t, c, "a", 2)
	})
}

// An update while a disk hangs is refused, and takes effect nowhere.
func TestDiskHangsInAnUpdate(t *testing.T) {
	disks := disksOf(3)
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		disks[1].Hang(true)
		began := time.Now()
		a, err := c.Node(2).Update(t.Context(), "", "new", []byte(config(3, 2, `<vm name="a"/>`)))
		if err != nil || len(a.Nodes) != 1 || a.Nodes[0].Node != "node1" || !strings.Contains(a.Nodes[0].Problem, "the disk did not respond") {
			t.Errorf("update = %+v, %v", a, err)
		}
		if took := time.Since(began); took > time.Minute {
			t.Errorf("it took %v", took)
		}
		calm(t, c, 2)
		disks[1].Hang(false)
		c.Pass(time.Minute)
		calm(t, c, 2)
		if a, err := c.Node(2).Update(t.Context(), "", "new", []byte(config(3, 3, `<vm name="a"/>`))); err != nil || a.Problem != "" || len(a.Nodes) > 0 {
			t.Errorf("update = %+v, %v", a, err)
		}
		if text, err := os.ReadFile(c.ConfigFile(1)); err != nil || string(text) != config(3, 3, `<vm name="a"/>`) {
			t.Errorf("node 1 has %q, %v", text, err)
		}
		if _, starts := c.World.Running("a"); starts != 1 {
			t.Errorf("a was started %d times", starts)
		}
	})
}

// recorded is what a node remembers of the latest quorum.
func recorded(t *testing.T, c *daemontest.Cluster, id cluster.NodeID) (r daemon.StoredClaim) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(filepath.Dir(c.ConfigFile(id)), id.String(), "claim.json"))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A cmand that is started anew on a full disk keeps its machine, though the
// folder of the record is gone with all that it remembered.
func TestRestartOnAFullDisk(t *testing.T) {
	disks := disksOf(3)
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		runs(t, c, "a", 1)
		c.Kill(1)
		disks[1].Fill(true)
		if err := os.Remove(filepath.Join(filepath.Dir(c.ConfigFile(1)), "1", "claim.json")); err != nil {
			t.Fatal(err)
		}
		c.Pass(2 * time.Second)
		c.Start(1)
		c.Pass(time.Minute)
		calm(t, c, 2)
		runs(t, c, "a", 1)
		if _, starts := c.World.Running("a"); starts != 1 {
			t.Errorf("a was started %d times", starts)
		}
	})
}

// A disk that is full takes a new epoch all the same, in the place of the old.
func TestDiskIsFull(t *testing.T) {
	disks := disksOf(3)
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		before := recorded(t, c, 2)
		for _, d := range disks {
			d.Fill(true)
		}
		c.Net.Part(map[cluster.NodeID]int{1: 1, 2: 2, 3: 3})
		c.Pass(5 * time.Second)
		c.Net.Part(nil)
		c.Pass(time.Minute)
		calm(t, c, 2)
		if after := recorded(t, c, 2); after.Epoch <= before.Epoch || len(after.Members) != 3 {
			t.Errorf("the record was %+v, and is %+v", before, after)
		}
		if got := act(t, c, 2, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 2}, cluster.Success); got.Problem != "" {
			t.Error(got.Problem)
		}
	})
}

// The folder of the kept configurations may be on a disk of its own. While that hangs the ring is
// told of a new one all the same; when it is full, a restart does not go back to the latest one
// that was kept.
func TestKeptConfigurationsFail(t *testing.T) {
	var told atomic.Int64
	var full atomic.Bool
	hung := make(chan struct{})
	adjust := func(_ cluster.NodeID, o *daemon.Options) {
		o.Reconfigure = func(_ context.Context, c *conf.Config, _ int) error { told.Store(int64(c.Version)); return nil }
		o.Disk = atomicfile.Disk{Create: func(dir, pattern string) (*os.File, error) {
			if strings.HasSuffix(dir, "/config") && told.Load() > 0 {
				if full.Load() {
					return nil, syscall.ENOSPC
				}
				<-hung
			}
			return os.CreateTemp(dir, pattern)
		}}
	}
	bubbleWith(t, 1, 1, adjust, func(t *testing.T, c *daemontest.Cluster) {
		hung = make(chan struct{})
		for version := 2; version < 4; version++ {
			if a, err := c.Node(1).Update(t.Context(), "", "c", []byte(config(1, version, ""))); err != nil || a.To != version {
				t.Errorf("update = %+v, %v", a, err)
			}
			c.Pass(time.Minute)
			if told.Load() != int64(version) {
				t.Errorf("the ring has version %d, not %d", told.Load(), version)
			}
			if version == 2 {
				full.Store(true)
				close(hung)
				c.Pass(time.Second)
			}
		}
		state := filepath.Join(filepath.Dir(c.ConfigFile(1)), "1")
		if text := daemon.LastConfig(state); text != nil {
			t.Errorf("after version 3 the last one is %s", text)
		}
	})
}

// An update must not wait for a node that has stepped aside, or take effect when its disk is repaired.
func TestUpdateBesideAnUnsavedNode(t *testing.T) {
	for _, after := range []time.Duration{5 * time.Second, time.Minute} { // before and after it steps aside
		disks := disksOf(3)
		onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
			disks[1].Hang(true)
			c.Start(1, 2, 3)
			c.Pass(after)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			a, err := c.Node(2).Update(ctx, "", "new", []byte(config(3, 2, `<vm name="a"/>`)))
			if err != nil || !strings.Contains(fmt.Sprint(a), "cannot write its system disk") {
				t.Errorf("update after %v = %+v, %v", after, a, err)
			}
			disks[1].Hang(false)
			c.Pass(time.Minute)
			if text, err := os.ReadFile(c.ConfigFile(2)); err != nil || string(text) != config(3, 1, `<vm name="a"/>`) {
				t.Errorf("after the repair, node 2 has %q, %v", text, err)
			}
		})
	}
}
