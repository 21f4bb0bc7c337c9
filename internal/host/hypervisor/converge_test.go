package hypervisor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// precopy models QEMU's migration of a guest that rewrites its working set. Sizes are in MiB.
type precopy struct {
	memory, working, dirtyRate, rate float64
	throttles                        bool
	limit                            time.Duration
}

// run returns the pauses that the policy allowed.
func (m precopy) run() (steps []time.Duration, err error) {
	const mib, tick = 1 << 20, 0.25
	c, now := newConvergence(m.limit), time.Unix(0, 0)
	p := cluster.Progress{Pass: 1, Rate: m.rate * mib}
	remaining, dirty, seconds := m.memory, 0.0, 0.0
	for range 1_000_000 {
		now, seconds = now.Add(250*time.Millisecond), seconds+tick
		remaining = max(0, remaining-m.rate*tick)
		dirty = min(m.working, dirty+m.dirtyRate*tick*float64(100-p.Throttle)/100)
		if remaining == 0 {
			if dirty <= m.rate*c.downtime.Seconds() {
				return steps, nil
			}
			p.Pass, p.DirtyRate = p.Pass+1, dirty/seconds*mib
			remaining, dirty, seconds = dirty, 0, 0
			if m.throttles && p.Pass%2 == 1 && p.DirtyRate > p.Rate/2 {
				p.Throttle = min(99, max(throttleInitial, p.Throttle+throttleIncrement))
			}
		}
		p.Processed, p.Remaining = p.Processed+uint64(p.Rate*tick), uint64(remaining*mib)
		err := c.observe(now, p)
		if steps = slices.Compact(append(steps, c.downtime)); err != nil {
			return steps, err
		}
	}
	return steps, fmt.Errorf("still copying after %d passes", p.Pass)
}

func TestConvergence(t *testing.T) {
	const limit = 2 * time.Second
	for name, tt := range map[string]struct {
		precopy
		want string
	}{
		"large and quiet":       {precopy{1 << 20, 1 << 20, 20, 100, true, limit}, "[300ms] <nil>"},
		"needs a pause":         {precopy{128, 4, 16, 4, false, limit}, "[300ms 500ms 1s] <nil>"},
		"needs throttling":      {precopy{8192, 4096, 2000, 100, true, limit}, "[300ms 500ms 1s 2s] <nil>"},
		"shrinks slowly":        {precopy{8192, 8192, 88, 100, false, limit}, "[300ms 500ms 1s 2s] <nil>"},
		"higher limit":          {precopy{1024, 450, 999, 100, false, 5 * time.Second}, "[300ms 500ms 1s 2s 4s 5s] <nil>"},
		"limit below the start": {precopy{128, 4, 16, 4, false, 100 * time.Millisecond}, "[100ms] the migration does not converge: after 7 passes"},
		"hopeless":              {precopy{128, 40, 9999, 4, true, limit}, "after 16 passes and 99% CPU throttling, the guest changes at least 4.0 MiB/s and the link carries 4.0 MiB/s; the switchover needs about 10000 ms"},
	} {
		if got := fmt.Sprint(tt.run()); !strings.Contains(got, tt.want) {
			t.Errorf("%s: %s; want %s", name, got, tt.want)
		}
	}
}

func TestSynchronizationsWithinAPassAreNotRounds(t *testing.T) {
	c := newConvergence(initialDowntime)
	for i := range uint64(1000) {
		if err := c.observe(time.Unix(5*int64(i), 0), cluster.Progress{Pass: 2 + i, Processed: i << 30, Remaining: (1000 - i) << 30}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDefaultTimeoutSparesTheTransfer(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	p.onceAt("target: prepare", 1, hangs)
	svc := vm("web")
	for svc.VM.MigrateTimeout = 200 * time.Millisecond; svc.VM.MigrateTimeout < time.Minute; svc.VM.MigrateTimeout *= 2 {
		release := time.AfterFunc(3*svc.VM.MigrateTimeout, p.goOn)
		err := p.host.Migrate(t.Context(), svc, "host2", nil)
		release.Stop()
		if err == nil && p.taken("source: abort job") == 0 {
			return
		}
		if p.taken("source: migrate") > 0 { // otherwise a loaded machine timed out in the preparation
			t.Fatalf("Migrate = %v; steps %q", err, p.steps())
		}
	}
	t.Fatal("the migration never began")
}
