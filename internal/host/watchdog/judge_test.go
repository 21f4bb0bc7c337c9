package watchdog

import (
	"testing"
	"time"
)

// TestJudge plays what happens to a judge whose T is 60 s, second by second.
func TestJudge(t *testing.T) {
	const s = time.Second
	type want struct {
		at time.Duration
		v  verdict
	}
	pet, kill, reboot := verdict{pet: true}, verdict{pet: true, kill: true}, verdict{reboot: true}
	always := func(runs bool) func(time.Duration) (bool, bool) {
		return func(time.Duration) (bool, bool) { return runs, true }
	}
	for _, c := range []struct {
		fact string
		fed  []time.Duration // beside 100 s, when it begins
		asleep,
		until time.Duration
		seen func(now time.Duration) (runs, known bool)
		want []want
	}{
		{"food keeps the machines", []time.Duration{125 * s, 150 * s}, 0, 0, always(true),
			[]want{{129 * s, pet}, {154 * s, pet}, {179 * s, pet}, {180 * s, kill}}},
		{"half of T is for cmand, half for the kill", nil, 0, 0, always(true),
			[]want{{129 * s, pet}, {130 * s, kill}, {159 * s, kill}, {160 * s, reboot}, {170 * s, reboot}}},
		{"nothing that runs is no reason", nil, 0, 0, always(false),
			[]want{{130 * s, kill}, {160 * s, kill}, {1000 * s, kill}}},
		{"a node that cannot tell is reset", nil, 0, 0, func(time.Duration) (bool, bool) { return false, false },
			[]want{{159 * s, kill}, {160 * s, reboot}}},
		{"a look that hangs tells nothing", nil, 0, 0, func(now time.Duration) (bool, bool) { return false, now < 140*s },
			[]want{{159 * s, kill}, {160 * s, reboot}}},
		{"what was killed in time is forgotten", nil, 0, 0, func(now time.Duration) (bool, bool) { return now < 150*s, true },
			[]want{{149 * s, kill}, {160 * s, kill}, {300 * s, kill}}},
		{"what appears after T has T/4 to die", nil, 0, 0, func(now time.Duration) (bool, bool) { return now >= 200*s, true },
			[]want{{199 * s, kill}, {200 * s, kill}, {214 * s, kill}, {215 * s, reboot}}},
		{"food after T ends it", []time.Duration{300 * s}, 0, 0, func(now time.Duration) (bool, bool) { return now > 300*s, true },
			[]want{{299 * s, kill}, {300 * s, pet}, {329 * s, pet}, {330 * s, kill}}},
		{"after a sleep cmand is heard first", []time.Duration{502 * s}, 110 * s, 500 * s, always(true),
			[]want{{500 * s, pet}, {502 * s, pet}, {531 * s, pet}, {532 * s, kill}}},
		{"a sleep without food puts the end off once", nil, 110 * s, 500 * s, always(true),
			[]want{{502 * s, pet}, {503 * s, kill}, {517 * s, kill}, {518 * s, reboot}}},
	} {
		t.Run(c.fact, func(t *testing.T) {
			j := judge{timeout: 60 * s, fed: 100 * s}
			wants, fed := c.want, c.fed
			var seen scanResult
			for now := 100 * s; len(wants) > 0; now += s {
				if len(fed) > 0 && fed[0] == now {
					j.feed(now)
					j.feed(now - 20*s) // that arrives late
					fed = fed[1:]
				}
				if now > c.asleep && now < c.until {
					continue
				}
				if runs, known := c.seen(now); known {
					seen = scanResult{now, runs}
				}
				got := j.decide(now, seen)
				if now == wants[0].at {
					if got != wants[0].v {
						t.Errorf("at %v: %+v, want %+v", now, got, wants[0].v)
					}
					wants = wants[1:]
				}
			}
		})
	}
}

// TestJudgeIsNotPutOffForEver has a host that is late each time.
func TestJudgeIsNotPutOffForEver(t *testing.T) {
	j := judge{timeout: time.Minute, fed: time.Hour}
	for now := time.Hour; now < time.Hour+2*time.Minute; now += lateTime + time.Millisecond {
		if j.decide(now, scanResult{now, true}).reboot {
			return
		}
	}
	t.Error("a process that is always late has not rebooted its node 2 minutes after the last food")
}

// TestJudgeReadsAllFoodAfterASleep has food that waited, each with its time.
func TestJudgeReadsAllFoodAfterASleep(t *testing.T) {
	j := judge{timeout: time.Minute, fed: time.Hour}
	seen := scanResult{runs: true}
	j.decide(time.Hour, seen)
	now := time.Hour + 10*time.Minute
	for at := time.Hour + time.Second; at <= now; at += time.Second {
		if v := j.decide(now, seen); v != (verdict{pet: true}) {
			t.Fatalf("%+v with the food of %v before", v, now-at)
		}
		j.feed(at)
	}
	for after := time.Second; after <= 30*time.Second; after += time.Second {
		want := verdict{pet: true, kill: after == 30*time.Second}
		if v := j.decide(now+after, seen); v != want {
			t.Errorf("%+v %v after all was read, want %+v", v, after, want)
		}
	}
}

func TestSuspendedTimeoutRestartsWhenArmed(t *testing.T) {
	j := judge{timeout: 20 * time.Second}
	for now := time.Second; now <= 70*time.Second; now += time.Second {
		j.suspended = now <= time.Minute
		want := verdict{pet: true, kill: now == 70*time.Second}
		if got := j.decide(now, scanResult{at: now, runs: true}); got != want {
			t.Fatalf("at %v: %+v; want %+v", now, got, want)
		}
	}
}
