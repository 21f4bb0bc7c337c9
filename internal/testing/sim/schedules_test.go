package sim

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// few is the number of schedules in a regular run.
const few = 1680

var (
	seeds  = flag.Uint64("seeds", few, "number of schedules, divided among the generators by their shares")
	from   = flag.Uint64("from", 1, "first seed of each generator")
	limit  = flag.Duration("limit", 0, "time limit, divided among the generators by their shares; with -criterion, the CPU time to add; 0: none")
	stop   = flag.Int("stop", 10, "end after this many failures")
	safety = flag.Bool("safety", false, "fail only for safety; continue past other failures, and count them by kind")
	show   = flag.Uint64("show", 0, "only trace the schedule of this seed; select the generator with -run TestSchedules/NAME")
	play   = flag.String("play", "", "only trace the schedule in this file")
	hash   = flag.Uint64("hash", 0, "only print the trace hash of this many seeds of each generator")
)

// TestSchedules checks the invariants in random schedules, with one subtest per generator.
func TestSchedules(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	switch {
	case *ledgerFile != "":
		runCriterion(t)
	case *play != "":
		p := read(t, *play)
		p.safetyOnly = *safety
		printTrace(t, p)
	case *show > 0:
		eachGenerator(t, func(t *testing.T, g scheduleGenerator) { printTrace(t, g.selected(*show)) })
	case *hash > 0:
		total := sha256.New()
		eachGenerator(t, func(_ *testing.T, g scheduleGenerator) {
			sum := traceHash(g, *from, *hash)
			total.Write(sum)
			fmt.Printf("hash %-12s %x\n", g.name, sum)
		})
		fmt.Printf("hash %-12s %x\n", "total", total.Sum(nil))
	default:
		c := newCampaign()
		eachGenerator(t, c.simulate)
		if long := *seeds > few || *limit > 0; long || testing.Verbose() {
			c.usage.print(os.Stdout)
			c.starts.print(os.Stdout)
		}
		if regular := *seeds == few && *from == 1; regular && c.done == few {
			checkExemptionsReached(t, c.usage)
			c.starts.checkEnforced(t)
		}
		if t.Log(progress(c.done, c.failed, c.begin)); *safety {
			t.Log("other failures:", byKind(c.others))
		}
	}
}

// search returns a schedule that only a failure of safety ends.
func (g scheduleGenerator) search(seed uint64) *Schedule {
	p := g.schedule(seed)
	p.safetyOnly = true
	return p
}

// selected returns the schedule that -safety selects.
func (g scheduleGenerator) selected(seed uint64) *Schedule {
	if *safety {
		return g.search(seed)
	}
	return g.schedule(seed)
}

func byKind(counts map[string]int) string {
	var kinds []string
	for _, check := range sorted(counts) {
		kinds = append(kinds, fmt.Sprint(check, " ", counts[check]))
	}
	return cmp.Or(strings.Join(kinds, ", "), "none")
}

func eachGenerator(t *testing.T, f func(*testing.T, scheduleGenerator)) {
	for _, g := range generators {
		t.Run(g.name, func(t *testing.T) { f(t, g) })
	}
}

func printTrace(t *testing.T, p *Schedule) {
	fmt.Print(p)
	if err := p.Run(func(at int64, node cluster.NodeID, what string) { fmt.Printf("%7d %2d %s\n", at, node, what) }); err != nil {
		t.Error(err)
	}
}

// shortened reduces a number of schedules under -short.
func shortened(n uint64) uint64 {
	if testing.Short() {
		return n / 10
	}
	return n
}

// eachSeed calls f for n seeds on all cores. A core stops when its call returns false.
func eachSeed(first, n uint64, f func(seed uint64) bool) {
	var taken atomic.Uint64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				if i := taken.Add(1) - 1; i >= n || !f(first+i) {
					return
				}
			}
		})
	}
	wg.Wait()
}

// campaign holds the totals of one run over all generators.
type campaign struct {
	begin time.Time

	mu           sync.Mutex
	done, failed int
	others       map[string]int // the schedules with a tolerated failure, by check
	usage        usage
	starts       startsByQuorum
}

func newCampaign() *campaign {
	return &campaign{begin: time.Now(), others: map[string]int{}, usage: usage{}, starts: startsByQuorum{}}
}

// simulate runs the generator's share of -seeds, for at most its share of -limit.
func (c *campaign) simulate(t *testing.T, g scheduleGenerator) {
	if c.failed >= *stop {
		t.Skipf("stopped after %d failures", c.failed)
	}
	begin, budget := time.Now(), *limit/allShares*time.Duration(g.share)
	doneBefore, failedBefore := c.done, c.failed
	unreached := &situations{patterns: slices.Clone(g.reaches)}
	eachSeed(*from, g.portion(shortened(*seeds)), func(seed uint64) bool {
		s, err := g.selected(seed).play(unreached.tracer())
		if err != nil {
			t.Errorf("%s seed %d after %v: %v\nreproduce: go test -v ./internal/testing/sim -run '^TestSchedules$/^%s$' -safety=%v -show %d\n%v",
				g.name, seed, time.Since(c.begin).Round(time.Second/10), err, g.name, *safety, seed, g.selected(seed).Shrink())
		}
		for _, check := range sorted(s.tolerated) {
			t.Logf("%s seed %d: %v", g.name, seed, s.tolerated[check])
		}
		timeLeft := *limit == 0 || time.Since(begin) < budget
		return c.record(s, err) && timeLeft
	})
	done := c.done - doneBefore
	t.Log(progress(done, c.failed-failedBefore, begin))
	if uint64(done) >= g.portion(few) && len(unreached.patterns) > 0 {
		t.Errorf("no trace of %d schedules matches %q", done, unreached.patterns)
	}
}

// record counts one schedule and reports whether the campaign continues.
func (c *campaign) record(s *Sim, verdict error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.usage.add(s.usage)
	c.starts.add(s)
	for check := range s.tolerated {
		c.others[check]++
	}
	if verdict != nil {
		c.failed++
	}
	if c.done++; c.done%50_000 == 0 {
		fmt.Println(progress(c.done, c.failed, c.begin))
	}
	return c.failed < *stop
}

func progress(done, failed int, begin time.Time) string {
	took := time.Since(begin)
	return fmt.Sprintf("%d schedules in %v, %.1f a second, %d failed", done, took.Round(time.Second/10), float64(done)/took.Seconds(), failed)
}

// situations holds the patterns that no trace line has matched yet.
type situations struct {
	mu       sync.Mutex
	patterns []*regexp.Regexp
}

// tracer returns a trace function that removes the patterns that match. It returns nil when none
// is left, because tracing is slow.
func (s *situations) tracer() func(int64, cluster.NodeID, string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.patterns) == 0 {
		return nil
	}
	return func(_ int64, _ cluster.NodeID, what string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.patterns = slices.DeleteFunc(s.patterns, func(re *regexp.Regexp) bool { return re.MatchString(what) })
	}
}
