package sim

import (
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

var (
	bothGaps = []int64{shortGap, longGap}

	smallBounds = []bound{
		{nodes: 2, moves: 2, gaps: bothGaps},
		{nodes: 3, moves: 1, gaps: bothGaps},
	}
	largeBounds = []bound{
		{nodes: 2, moves: 3, gaps: bothGaps},
		{nodes: 2, moves: 1, gaps: bothGaps, crashes: 1},
		{nodes: 3, moves: 2, gaps: bothGaps},
		{nodes: 3, moves: 1, gaps: bothGaps, crashes: 1},
	}
)

// TestShortSchedules checks the invariants in all schedules within some bounds. -from sets the seed,
// which decides how long things take.
func TestShortSchedules(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	c := newCampaign()
	for i, b := range prereq.ByTier(smallBounds, largeBounds) {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) { c.enumerate(t, b) })
	}
	if testing.Verbose() {
		c.starts.print(os.Stdout)
	}
	t.Log(progress(c.done, c.failed, c.begin))
}

// enumerate runs all schedules within a bound, the shortest first. It skips the successors of a
// schedule that fails.
func (c *campaign) enumerate(t *testing.T, b bound) {
	begin, doneBefore, failedBefore := time.Now(), c.done, c.failed
	for level := b.roots(*from); len(level) > 0 && c.failed < *stop; {
		var mu sync.Mutex
		var next []sequence
		eachSeed(0, shortened(uint64(len(level))), func(i uint64) bool {
			s, successors, err := level[i].play()
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				next = append(next, successors...)
			} else {
				t.Errorf("%s: %v\nreproduce: save this schedule, and run go test -v ./internal/testing/sim -run '^TestSchedules$' -play FILE\n%v",
					s.set.quorumKind(), err, level[i].schedule())
			}
			return c.record(s, err)
		})
		level = next
	}
	t.Logf("%v: %s", b, progress(c.done-doneBefore, c.failed-failedBefore, begin))
}
