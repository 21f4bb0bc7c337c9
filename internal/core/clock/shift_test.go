package clock

import (
	"math/rand/v2"
	"testing"
)

// After a membership change, corosync delivers the queued heartbeats of one node after the other.
func TestQueuedHeartbeatsShiftNothing(t *testing.T) {
	for _, stall := range []Time{6000, 21_000, 45_000, 132_000} {
		k := newTicking(t, 2)
		k.pass(60_000)
		recorded, want := k.Now, k.true
		for id := 1; id <= 2; id++ {
			for at := k.true + 3000; at <= k.true+stall; at += 3000 {
				if k.send(id, at); len(k.skews) > 0 || k.Shown(recorded) != want {
					t.Fatalf("stall of %d ms: a recorded time moved by %d ms; skews: %v", stall, k.Shown(recorded)-want, k.skews)
				}
			}
		}
		k.true += stall
		if off := k.Shown(k.Now) - k.true; off != 0 || k.Now-recorded != stall {
			t.Errorf("stall of %d ms: %d ms have passed, and new records are %d ms off", stall, k.Now-recorded, off)
		}
	}
}

// Heartbeats that are out of phase take turns in advancing the time.
func TestQueuedHeartbeatsCountOnceAfterAStep(t *testing.T) {
	k := newTicking(t, 3)
	k.pass(9000)
	beats := func(ids []int, from Time, count int) {
		for i := range Time(count) {
			for _, id := range ids {
				k.send(id, from+i*3000+Time(id)*1000)
			}
		}
	}
	beats([]int{1, 2, 3}, k.true+8000, 10)
	k.passed(60_000, func() {
		for _, id := range []int{1, 2, 3} {
			beats([]int{id}, k.true+38_000, 20)
		}
	})
}

func TestRecordedTimesNeverChange(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		k := newTicking(t, 1+rng.IntN(5))
		records := map[Time]Time{}
		for range 40 {
			k.clocks[1+rng.IntN(5)] += []Time{-tenYears / 100, -42_000, -8000, -300, 300, 8000, 42_000, tenYears}[rng.IntN(8)]
			k.pass(9000)
			for at, want := range records {
				if got := k.Shown(at); got != want {
					t.Fatalf("seed %d: a recorded time moved by %d ms", seed, got-want)
				}
			}
			records[k.Now] = k.Shown(k.Now)
		}
	}
}

func TestSmallStepOfOneClockIsOutvoted(t *testing.T) {
	for _, step := range []Time{-20_000, 20_000} {
		k := newTicking(t, 3)
		k.pass(30_000)
		k.clocks[2] = step
		k.pass(6000)
		k.offset(2, step)
		if off := k.Shown(k.Now) - k.true; distance(off, 0) > 3000 { // one heartbeat
			t.Errorf("after a step of %d ms, new records are %d ms off", step, off)
		}
	}
}
