package storage_test

import (
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
)

// DRBD's handler can ask while its peer is still a member. It is answered when that peer is fenced.
func TestDRBDWaitsForFencing(t *testing.T) {
	run(t, "", func(f fixture) {
		f.up()
		f.World.Break(3, true)
		var answered atomic.Bool
		node := f.Node(1)
		go func() { answered.Store(node.FenceForDLM(f.t.Context(), wire.DLMFenceRequest{Peer: 3}) == nil) }()
		f.Pass(5 * time.Second)
		f.PowerOff(3)
		if f.Pass(40 * time.Second); answered.Load() {
			t.Error("DRBD may resume before its peer is fenced")
		}
		if err := f.Node(2).AckFence(f.t.Context(), "node3"); err != nil {
			t.Fatal(err)
		}
		if f.Pass(time.Millisecond); !answered.Load() {
			t.Error("DRBD still waits after its peer was fenced")
		}
	})
}
