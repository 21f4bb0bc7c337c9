package daemon_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/testing/daemontest"
)

// writeTPM changes the TPM of vm:a without a notification, and returns its new content.
func writeTPM(c *daemontest.Cluster, id cluster.NodeID) int {
	c.World.Lock()
	defer c.World.Unlock()
	c.World.Host(id).WriteTPM("vm:a")
	return c.World.Host(id).TPM["vm:a"]
}

func wantTPM(t *testing.T, c *daemontest.Cluster, id cluster.NodeID, want int) {
	t.Helper()
	runs(t, c, "a", id)
	c.World.Lock()
	defer c.World.Unlock()
	if got := c.World.Host(id).TPM["vm:a"]; got != want {
		t.Errorf("the VM runs on node %d with TPM %d; want %d", id, got, want)
	}
}

func syncRecord(t *testing.T, c *daemontest.Cluster, want cluster.Result, problem string) {
	t.Helper()
	got, err := c.Node(2).SyncRecord(t.Context(), "vm:a")
	if err != nil || got.Result != want || !strings.Contains(got.Problem, problem) {
		t.Errorf("sync = %+v, %v; want %v, %q", got, err, want, problem)
	}
}

func TestUnnotifiedChangeFollowsTheVM(t *testing.T) {
	for name, move := range map[string]func(*testing.T, *daemontest.Cluster){
		"relocation": func(t *testing.T, c *daemontest.Cluster) {
			act(t, c, 3, wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 2}, cluster.Success)
		},
		"clean leave":  func(_ *testing.T, c *daemontest.Cluster) { c.Node(1).Leave() },
		"sync":         func(t *testing.T, c *daemontest.Cluster) { syncRecord(t, c, cluster.Success, ""); c.PowerOff(1) },
		"status check": func(_ *testing.T, c *daemontest.Cluster) { c.Pass(11 * time.Second); c.PowerOff(1) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				written := writeTPM(c, 1)
				move(t, c)
				c.Pass(time.Minute)
				wantTPM(t, c, 2, written)
			})
		})
	}
}

func TestNewestRecordWinsWithoutItsHolder(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		writeTPM(c, 1)
		c.PowerOff(1)
		c.Pass(time.Minute)
		written := writeTPM(c, 2)
		syncRecord(t, c, cluster.Success, "")
		c.PowerOff(2)
		c.PowerOff(3)
		c.Start(1, 3)
		c.Pass(2 * time.Minute)
		wantTPM(t, c, 1, written)
	})
}

func TestRecordBehindOnFullDisk(t *testing.T) {
	disks := disksOf(3)
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		c.Start(1, 2, 3)
		c.Pass(30 * time.Second)
		disks[3].Fill(true)
		writeTPM(c, 1)
		syncRecord(t, c, cluster.TryAgain, "not stored on node3")
		if r := c.Service(1, "vm:a").Record; !slices.Equal(r.Behind, cluster.NodeIDs{3}) {
			t.Errorf("record status %+v; want node 3 behind", r)
		}
		disks[3].Fill(false)
		syncRecord(t, c, cluster.Success, "")
	})
}

// unreadableState is a hypervisor whose state files can become unreadable.
type unreadableState struct {
	daemon.Hypervisor
	broken *atomic.Bool
}

func (h unreadableState) ReadState(ctx context.Context, svc conf.Service, base vmrecord.Record) (vmrecord.Local, error) {
	if h.broken.Load() {
		return vmrecord.Local{}, vmrecord.ErrUnrecordable
	}
	return h.Hypervisor.ReadState(ctx, svc, base)
}

func TestStaleRecordIsNotStarted(t *testing.T) {
	var broken atomic.Bool
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		if id == 1 {
			o.Hypervisor = unreadableState{o.Hypervisor, &broken}
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		broken.Store(true)
		syncRecord(t, c, cluster.Failure, "cannot record")
		act(t, c, 2, wire.Action{Verb: cluster.Relocate, Service: "vm:a"}, cluster.RunsOnOriginal)
		if _, starts := c.World.Running("a"); starts != 1 {
			t.Errorf("%d starts; the refused relocation must not stop the VM", starts)
		}
		c.PowerOff(1)
		c.Pass(time.Minute)
		runs(t, c, "a")
		if got, err := c.Node(2).RestoreRecord(t.Context(), wire.RestoreRecord{Service: "vm:a", Copy: "current"}); err != nil || got.Result != cluster.Success {
			t.Fatalf("restore = %+v, %v", got, err)
		}
		act(t, c, 2, wire.Action{Verb: cluster.Enable, Service: "vm:a"}, cluster.Success)
	})
}

// deadDisk is a hypervisor whose TPM files can fail to be read.
type deadDisk struct {
	daemon.Hypervisor
	dead *atomic.Bool
}

func (h deadDisk) ReadState(ctx context.Context, svc conf.Service, base vmrecord.Record) (vmrecord.Local, error) {
	local, err := h.Hypervisor.ReadState(ctx, svc, base)
	if h.dead.Load() {
		local.TPM, local.Unreadable = &vmrecord.State{}, syscall.EIO
	}
	return local, err
}

func TestFailoverOnLastReadableState(t *testing.T) {
	var dead atomic.Bool
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		if id == 1 {
			o.Hypervisor = deadDisk{o.Hypervisor, &dead}
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		written := writeTPM(c, 1)
		syncRecord(t, c, cluster.Success, "")
		dead.Store(true)
		syncRecord(t, c, cluster.Failure, "input/output error; the record has the last readable")
		c.PowerOff(1)
		c.Pass(time.Minute)
		wantTPM(t, c, 2, written)
	})
}

// recordTraffic counts the record events that a daemon sends.
type recordTraffic struct {
	daemon.Channel
	events *atomic.Int64
}

func (c recordTraffic) Send(ctx context.Context, data []byte) error {
	if bytes.Contains(data, []byte(`"record`)) {
		c.events.Add(1)
	}
	return c.Channel.Send(ctx, data)
}

// slowChannel takes 200 ms for each message.
type slowChannel struct{ daemon.Channel }

func (c slowChannel) Send(ctx context.Context, data []byte) error {
	time.Sleep(200 * time.Millisecond)
	return c.Channel.Send(ctx, data)
}

func TestRecordTrafficDoesNotDelayRequests(t *testing.T) {
	const vms = 120
	var rm strings.Builder
	for i := range vms {
		fmt.Fprintf(&rm, `<vm name="m%d" autostart="0"/>`, i)
	}
	onDisks(t, rm.String(), disksOf(3), func(t *testing.T, c *daemontest.Cluster) {
		onDisk := c.Adjust
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) { onDisk(id, o); o.Channel = slowChannel{o.Channel} }
		for i := range vms {
			c.World.Define(fmt.Sprint("m", i), 1)
		}
		c.Start(1, 2, 3)
		c.Pass(5 * time.Second)
		began := time.Now()
		if act(t, c, 1, wire.Action{Verb: cluster.Enable, Service: "vm:m0"}, cluster.Success); time.Since(began) > 15*time.Second {
			t.Errorf("a request waited %v of simulated time behind the records", time.Since(began))
		}
		c.Pass(2 * time.Minute)
		calm(t, c, 2)
		if r := c.Service(2, "vm:m99").Record; r == nil || !r.Current() {
			t.Errorf("the last record is %+v", r)
		}
	})
}

func TestIdleClusterSendsNoRecords(t *testing.T) {
	var events atomic.Int64
	bubbleWith(t, 3, 2, func(_ cluster.NodeID, o *daemon.Options) { o.Channel = recordTraffic{o.Channel, &events} }, func(t *testing.T, c *daemontest.Cluster) {
		forming := events.Swap(0)
		if c.Pass(15 * time.Minute); forming == 0 || events.Load() != 0 {
			t.Errorf("%d record events while forming and %d while idle; want some and none", forming, events.Load())
		}
	})
}

// slowSearch is a hypervisor that needs a second to say whether it runs a VM.
type slowSearch struct{ simhost.Hypervisor }

func (h slowSearch) List(ctx context.Context) ([]cluster.VM, error) {
	time.Sleep(time.Second)
	return h.Hypervisor.List(ctx)
}

func (h slowSearch) VM(ctx context.Context, name string) (cluster.VM, bool, error) {
	time.Sleep(time.Second)
	return h.Hypervisor.VM(ctx, name)
}

func TestSyncAwaitsTheFirstRecord(t *testing.T) {
	slow := func(_ cluster.NodeID, o *daemon.Options) {
		o.Hypervisor = slowSearch{o.Hypervisor.(simhost.Hypervisor)}
	}
	for service, want := range map[string]cluster.Result{"vm:running": cluster.Success, "vm:undefined": cluster.Failure} {
		t.Run(service, func(t *testing.T) {
			bubbleWith(t, 3, 2, slow, func(t *testing.T, c *daemontest.Cluster) {
				c.World.Define("running", 1)
				c.World.Lock()
				c.World.Host(1).Begin("vm:running", simhost.Run{Manual: true})
				c.World.Unlock()
				push(t, c, 2, 2, `<vm name="a"/><vm name="running"/><vm name="undefined"/>`)
				began := time.Now()
				got, err := c.Node(2).SyncRecord(t.Context(), service)
				if took := time.Since(began); err != nil || got.Result != want || took > 20*time.Second {
					t.Errorf("sync = %+v, %v after %v; want %v within 20 s", got, err, took, want)
				}
			})
		})
	}
}
