package storage_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
)

// requestFencing acts as DLM on node 1. The result checks whether the locks of node 3 are released.
func (f fixture) requestFencing() (expectReleased func(bool)) {
	var released atomic.Bool
	node := f.Node(1)
	go func() { released.Store(node.FenceForDLM(f.t.Context(), wire.DLMFenceRequest{Node: 3}) == nil) }()
	return func(want bool) {
		f.t.Helper()
		if released.Load() != want {
			f.t.Errorf("locks released: %v, want %v", !want, want)
		}
	}
}

func TestLocksAreHeldUntilFencing(t *testing.T) {
	for name, fail := range map[string]func(f fixture){
		"power failure": func(f fixture) { f.up(); f.PowerOff(3) },
		"clean_start":   func(f fixture) { f.Start(1, 2); f.settle() },
		"maintenance mode": func(f fixture) {
			f.up()
			if a, err := f.Node(1).Act(f.t.Context(), wire.Action{Verb: cluster.MaintenanceOn, Force: true}); err != nil || a.Result != cluster.Success {
				f.t.Fatal(a, err)
			}
			f.World.Break(3, false)
			f.PowerOff(3)
		},
		"left with locks": func(f fixture) {
			f.up()
			f.hosts[3].setFault("umount", "hang")
			f.Node(3).Leave()
			f.settle()
			f.PowerOff(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, `<fence_daemon clean_start="1"/>`, func(f fixture) {
				f.World.Break(3, true)
				fail(f)
				expectReleased := f.requestFencing()
				f.Pass(40 * time.Second)
				expectReleased(false)
				if err := f.Node(2).AckFence(f.t.Context(), "node3"); err != nil {
					f.t.Fatal(err)
				}
				f.Pass(time.Millisecond) // simulated time: the answer involves no timer
				expectReleased(true)
			})
		})
	}
}

func TestLocksAreHeldWithoutQuorum(t *testing.T) {
	run(t, "", func(f fixture) {
		f.up()
		f.World.Break(3, true)
		f.PowerOff(3)
		expectReleased := f.requestFencing()
		f.settle()
		f.PowerOff(2)
		f.World.Break(3, false)
		f.Pass(40 * time.Second)
		expectReleased(false)
	})
}

func TestRebootedNodeHoldsNoLocks(t *testing.T) {
	run(t, "", func(f fixture) {
		f.up()
		f.World.Break(3, true)
		f.PowerOff(3)
		expectReleased := f.requestFencing()
		f.settle()
		f.hosts[3].boot()
		f.hosts[3].setFault("dlm_controld", "missing")
		f.Start(3)
		f.settle()
		expectReleased(true)
	})
}

// dlm_controld evicts a node whose own dlm_controld joins just before the answer is delivered.
func TestNoAnswerWhileRebootedNodeStartsDLM(t *testing.T) {
	run(t, "", func(f fixture) {
		f.up()
		f.World.Break(2, true)
		f.World.Break(3, true)
		f.PowerOff(2)
		f.PowerOff(3)
		f.settle()
		f.hosts[3].boot()
		f.Start(3) // its storage waits until node 2 is fenced
		f.settle()
		expectReleased := f.requestFencing()
		f.Pass(20 * time.Second)
		expectReleased(false)
		f.Pass(20 * time.Second)
		expectReleased(true)
	})
}

// evictions records the victims of Evict, and leaves them running.
type evictions struct {
	daemon.Fencer
	victims chan cluster.NodeID
}

func (e evictions) Evict(_ context.Context, id cluster.NodeID) error {
	e.victims <- id
	return nil
}

// After a healed partition, DLM on each side requests the fencing of the other.
func TestMutualRequestsEvictOneMember(t *testing.T) {
	run(t, "", func(f fixture) {
		victims, adjust := make(chan cluster.NodeID, 10), f.Adjust
		f.Adjust = func(id cluster.NodeID, o *daemon.Options) {
			adjust(id, o)
			o.Fencer = evictions{o.Fencer, victims}
		}
		f.up()
		expectReleased := f.requestFencing()
		f.Pass(time.Second)
		go f.Node(3).FenceForDLM(f.t.Context(), wire.DLMFenceRequest{Node: 1})
		f.Pass(40 * time.Second)
		if n := len(victims); n != 1 || <-victims != 3 {
			f.t.Errorf("%d evictions, want only that of node 3", n)
		}
		expectReleased(false)
		f.PowerOff(3)
		f.settle()
		expectReleased(true)
	})
}
