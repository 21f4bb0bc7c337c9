package sim

import (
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
		{name: "two", nodes: 2, moves: 2, gaps: bothGaps},
		{name: "three", nodes: 3, moves: 1, gaps: bothGaps},
	}
	largeBounds = []bound{
		{name: "two", nodes: 2, moves: 3, gaps: bothGaps},
		{name: "three", nodes: 3, moves: 2, gaps: bothGaps},
	}
)

// TestShortSchedules checks the invariants in all schedules within some bounds. -from sets the seed,
// which decides how long things take.
func TestShortSchedules(t *testing.T) {
	enumerateAll(t, prereq.ByTier(smallBounds, largeBounds)...)
}

func TestFourMoves(t *testing.T) {
	prereq.Long(t)
	enumerateAll(t, fourMoves("quorum disk", "arbiter"))
}

func TestFourMovesWithAWitness(t *testing.T) {
	prereq.Long(t)
	enumerateAll(t, fourMoves("witness"))
}

func TestCrashesOfTwo(t *testing.T) {
	prereq.Long(t)
	enumerateAll(t, crashesOfTwo("quorum disk", "arbiter", "two_node wait"),
		bound{name: "crash-plain", nodes: 2, moves: 1, gaps: []int64{shortGap}, crashes: 1, quorums: []string{"majority", "two_node"}})
}

func TestCrashesWithAWitness(t *testing.T) {
	prereq.Long(t)
	enumerateAll(t, crashesOfTwo("witness"))
}

func TestCrashesOfThree(t *testing.T) {
	prereq.Long(t)
	enumerateAll(t, bound{name: "crash-three", nodes: 3, moves: 1, gaps: []int64{shortGap}, crashes: 1})
}

func fourMoves(quorums ...string) bound {
	return bound{name: "four-moves", nodes: 2, moves: 4, gaps: []int64{longGap}, quorums: quorums}
}

func crashesOfTwo(quorums ...string) bound {
	return bound{name: "crash-two", nodes: 2, moves: 2, gaps: []int64{shortGap}, crashes: 2, quorums: quorums}
}

func enumerateAll(t *testing.T, bounds ...bound) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	c := newCampaign()
	for _, b := range bounds {
		for _, root := range b.roots(*from) {
			t.Run(b.name+"/"+root.set.quorumKind(), func(t *testing.T) { c.enumerate(t, root) })
		}
	}
	if testing.Verbose() {
		c.starts.print(os.Stdout)
	}
	t.Log(progress(c.done, c.failed, c.begin))
}

// enumerate runs a sequence and all its successors, the shortest first. It skips the successors of a
// schedule that fails.
func (c *campaign) enumerate(t *testing.T, root sequence) {
	begin, doneBefore, failedBefore := time.Now(), c.done, c.failed
	level := []sequence{root}
	for len(level) > 0 && c.failed < *stop {
		var mu sync.Mutex
		var next []sequence
		eachSeed(0, max(1, shortened(uint64(len(level)))), func(i uint64) bool {
			s, successors, err := level[i].play()
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				next = append(next, successors...)
			} else {
				t.Errorf("%v\nreproduce: save this schedule, and run go test -v ./internal/testing/sim -run '^TestSchedules$' -play FILE\n%v",
					err, level[i].schedule())
			}
			return c.record(s, err)
		})
		level = next
	}
	t.Log(progress(c.done-doneBefore, c.failed-failedBefore, begin))
}
