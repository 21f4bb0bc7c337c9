package daemon_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// quorumDisk is a daemon.EpochStore that can fail. Like qdiskd, it repeats a failed write.
type quorumDisk struct {
	quorateIn atomic.Uint64 // as the latest node has reported it

	mu             sync.Mutex
	stamp, pending cluster.EpochStamp
	failing        bool
}

func (d *quorumDisk) Epoch(ctx context.Context) (cluster.EpochStamp, error) {
	err := d.StoreEpoch(ctx, cluster.EpochStamp{})
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stamp, err
}

func (d *quorumDisk) StoreEpoch(_ context.Context, stamp cluster.EpochStamp) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pending = d.pending.Merge(stamp); d.failing {
		return syscall.EIO
	}
	d.stamp = d.stamp.Merge(d.pending)
	return nil
}

func (d *quorumDisk) RaiseSerial(serial int64) {
	_ = d.StoreEpoch(context.Background(), cluster.EpochStamp{Serial: serial})
}

func (d *quorumDisk) fail(failing bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing = failing
}

func (d *quorumDisk) SetQuorateIn(ring uint64) { d.quorateIn.Store(ring) }

// diskPair is two nodes with a quorum disk. vm:a runs on node 1.
type diskPair struct {
	*daemontest.Cluster
	quorumDisk *quorumDisk
	disks      map[cluster.NodeID]*daemontest.Disk
	stateDirs  map[cluster.NodeID]string
}

func withDiskPair(t *testing.T, stamp cluster.EpochStamp, test func(*testing.T, diskPair)) {
	synctest.Test(t, func(t *testing.T) {
		c := diskPair{daemontest.New(t, 1), &quorumDisk{stamp: stamp}, disksOf(2), map[cluster.NodeID]string{}}
		defer c.Close()
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
			o.Disk, o.EpochStore = c.disks[id].Files(), c.quorumDisk
			o.SetOutdated = func(bool) {}
			o.Device = func(context.Context) *cluster.QuorumDevice {
				return &cluster.QuorumDevice{Votes: 1, Running: true, Voting: true}
			}
			c.stateDirs[id], o.Quorum = o.StateDir, &ballot{expected: 3, total: 3}
		}
		c.World.Define("a", 1)
		c.Write(strings.Replace(config(2, 1, `<vm name="a"/>`), "<rm>", `<quorumd label="q"/><rm>`, 1), 1, 2)
		c.Start(1, 2)
		c.Pass(time.Minute)
		if stamp.Epoch != 0 { // the nodes look reinstalled, so they wait for an administrator
			if on, _ := c.World.Running("a"); len(on) > 0 {
				t.Fatalf("the VM runs on %v, although the stamp is ahead of both nodes", on)
			}
			if err := c.Node(1).SetExpected(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
			c.Pass(time.Minute)
		}
		runs(t, c.Cluster, "a", 1)
		test(t, c)
	})
}

func (c diskPair) changeRecord() {
	writeTPM(c.Cluster, 1)
	c.Pass(15 * time.Second)
}

func (c diskPair) cutPower(ids ...cluster.NodeID) {
	for _, id := range ids {
		c.PowerOff(id)
	}
	c.Pass(30 * time.Second)
}

func TestDiskLearnsTheQuorateRing(t *testing.T) {
	withDiskPair(t, cluster.EpochStamp{}, func(t *testing.T, c diskPair) {
		before := c.quorumDisk.quorateIn.Load()
		c.cutPower(2)
		if after := c.quorumDisk.quorateIn.Load(); before == 0 || after <= before {
			t.Errorf("ring %d before the split, and %d after it", before, after)
		}
	})
}

// After the events of each case, both nodes are off and node 2 starts alone.
func TestNodeWaitsOnlyForAMissedChange(t *testing.T) {
	for name, tt := range map[string]struct {
		earlier cluster.EpochStamp // on the quorum disk
		events  func(*testing.T, diskPair)
		waits   bool
	}{
		"it left first": {events: func(_ *testing.T, c diskPair) { c.cutPower(2) }},
		"the disk has the epochs of an earlier cluster": {earlier: cluster.EpochStamp{Epoch: 500, Serial: 1 << 50}, events: func(_ *testing.T, c diskPair) {}},
		"it missed a record":                            {waits: true, events: func(_ *testing.T, c diskPair) { c.cutPower(2); c.changeRecord() }},
		"it stored a record":                            {events: func(_ *testing.T, c diskPair) { c.changeRecord() }},
		"it has lost a change that it had stored": {waits: true, events: func(t *testing.T, c diskPair) {
			file := filepath.Join(c.stateDirs[2], "intent.json")
			image, err := os.ReadFile(file)
			c.changeRecord()
			if err = errors.Join(err, os.WriteFile(file, image, 0o600)); err != nil {
				t.Fatal(err)
			}
		}},
		"it missed an order": {waits: true, events: func(t *testing.T, c diskPair) {
			c.cutPower(2)
			act(t, c.Cluster, 1, wire.Action{Verb: cluster.Freeze, Service: "vm:a"}, cluster.Success)
		}},
		"it left while it was storing a record": {waits: true, events: func(_ *testing.T, c diskPair) {
			c.disks[2].Slow(5 * time.Second)
			writeTPM(c.Cluster, 1)
			for c.Service(1, "vm:a").Record.Current() {
				c.Pass(time.Second)
			}
			c.disks[2].Fill(true)
			c.cutPower(2)
			c.disks[2].Slow(0)
		}},
		"it failed to store a record": {waits: true, events: func(_ *testing.T, c diskPair) { c.disks[2].Fill(true); c.changeRecord() }},
		"it stored the record later": {events: func(_ *testing.T, c diskPair) {
			c.disks[2].Fill(true)
			c.changeRecord()
			c.disks[2].Fill(false)
			c.Pass(time.Minute)
		}},
		"it took over with the record in memory": {waits: true, events: func(t *testing.T, c diskPair) {
			c.disks[2].Fill(true)
			c.changeRecord()
			c.cutPower(1)
			c.Pass(time.Minute)
			runs(t, c.Cluster, "a", 2)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withDiskPair(t, tt.earlier, func(t *testing.T, c diskPair) {
				tt.events(t, c)
				c.quorumDisk.fail(true) // both nodes lose power at once
				c.cutPower(2, 1)
				c.quorumDisk.pending = cluster.EpochStamp{}
				c.quorumDisk.fail(false)
				c.disks[2].Fill(false)
				c.Start(2)
				c.Pass(2 * time.Minute)
				if on, _ := c.World.Running("a"); (len(on) == 0) != tt.waits {
					t.Errorf("the VM runs on %v; want a wait: %v", on, tt.waits)
				}
			})
		})
	}
}

func TestChangeIsAcknowledgedAfterTheStamp(t *testing.T) {
	withDiskPair(t, cluster.EpochStamp{}, func(t *testing.T, c diskPair) {
		c.cutPower(2)
		c.quorumDisk.fail(true)
		act(t, c.Cluster, 1, wire.Action{Verb: cluster.Freeze, Service: "vm:a"}, cluster.Warning)
		writeTPM(c.Cluster, 1)
		if got, _ := c.Node(1).SyncRecord(t.Context(), "vm:a"); !strings.Contains(got.Problem, "not stored on the quorum disk") {
			t.Errorf("sync = %+v; want it to name the quorum disk", got)
		}
		c.quorumDisk.fail(false)
		act(t, c.Cluster, 1, wire.Action{Verb: cluster.Unfreeze, Service: "vm:a"}, cluster.Success)
	})
}
