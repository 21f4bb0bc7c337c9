package hypervisor

import (
	"cmp"
	"math/rand/v2"
	"testing"
)

// TestLastStopReason composes logs of starts, stops, refused starts and other output.
func TestLastStopReason(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		log, want := "", ""
		for range 12 {
			log += "2026-01-02 03:04:05.678+0000: "
			switch reason := []string{"migrated", "failed", "crashed"}[r.IntN(3)]; r.IntN(3) {
			case 0:
				log, want = log+"starting up libvirt version: 9.0.0\n", ""
			case 1:
				log, want = log+"shutting down, reason="+reason+"\n", cmp.Or(want, reason)
			default:
				log += "initiating migration\n"
			}
			if got := lastStopReason(log); got != want {
				t.Fatalf("seed %d: %q; want %q from\n%s", seed, got, want, log)
			}
		}
	}
}
