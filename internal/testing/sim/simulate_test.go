package sim

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// few is the default number of schedules.
const few = 1200

var (
	seeds = flag.Uint64("seeds", few, "how many schedules to simulate")
	from  = flag.Uint64("from", 1, "the first one's seed")
	limit = flag.Duration("limit", 0, "end when that has passed; 0: when all is done")
	show  = flag.Uint64("show", 0, "show what happens in the schedule of this seed, and nothing else")
	play  = flag.String("play", "", "show what happens in the schedule of this file, and nothing else")
	stop  = flag.Int("stop", 10, "end after that many failures")
	hash  = flag.Uint64("hash", 0, "print one SHA-256 over all that happens in the schedules of seeds 1 to this one, and nothing else")
)

// TestSchedules holds the cluster to its invariants in schedules made up from
// seeds, on all cores.
func TestSchedules(t *testing.T) {
	if *show > 0 || *play != "" {
		p := New(*show)
		if *play != "" {
			p = read(t, *play)
		}
		fmt.Print(p)
		fmt.Println(p.Run(func(at int64, node cluster.NodeID, what string) { fmt.Printf("%7d %2d %s\n", at, node, what) }))
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	if *hash > 0 {
		fmt.Printf("%x\n", traceHash(*hash))
		return
	}
	simulateAll(t, shortened(*seeds), New)
}

// TestServices holds the cluster to the same with services in the place of machines, or
// beside them.
func TestServices(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	simulateAll(t, shortened(*seeds/4), NewServices)
}

// shortened reduces a number of schedules under -short.
func shortened(n uint64) uint64 {
	if testing.Short() {
		return n / 10
	}
	return n
}

// simulateAll runs the schedules that make makes of n seeds.
func simulateAll(t *testing.T, n uint64, make func(seed uint64) *Schedule) {
	t.Helper()
	begin := time.Now()
	var next, done, bad atomic.Uint64
	next.Store(*from)
	var mu sync.Mutex // of t.Error and of what is printed
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for bad.Load() < uint64(*stop) && (*limit == 0 || time.Since(begin) < *limit) {
				seed := next.Add(1) - 1
				if seed >= *from+n {
					return
				}
				err := make(seed).Run(nil)
				mu.Lock()
				if n := done.Add(1); n%50_000 == 0 {
					fmt.Printf("%d schedules in %v, %d failed\n", n, time.Since(begin).Round(time.Second), bad.Load())
				}
				if err != nil {
					bad.Add(1)
					t.Errorf("seed %d after %v: %v\n%v", seed, time.Since(begin).Round(time.Second/10), err, make(seed).Shrink())
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	took := time.Since(begin)
	t.Logf("%d schedules in %v, %.1f a second, %d failed", done.Load(), took.Round(time.Second/10), float64(done.Load())/took.Seconds(), bad.Load())
}

// traceHash digests the events and actions of the VM and service schedules of seeds 1 to n,
// in order. A refactoring that changes no decision does not change it; the
// wording of logs and notes is left out.
func traceHash(n uint64) []byte {
	digests := make([][]byte, n)
	var next atomic.Uint64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := next.Add(1); seed <= n; seed = next.Add(1) {
				h := sha256.New()
				for _, p := range []*Schedule{New(seed), NewServices(seed)} {
					p.Run(func(at int64, node cluster.NodeID, what string) {
						if !strings.HasPrefix(what, "log: ") && !strings.HasPrefix(what, "note: ") {
							fmt.Fprintln(h, at, node, what)
						}
					})
				}
				digests[seed-1] = h.Sum(nil)
			}
		})
	}
	wg.Wait()
	sum := sha256.Sum256(slices.Concat(digests...))
	return sum[:]
}

// TestKept plays what once went wrong. Below a file's first line may stand what must happen
// (`# wants: TEXT`) or must not (`# never: TEXT`), as -play shows it.
func TestKept(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no schedules: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var trace strings.Builder
			if err := read(t, file).Run(func(_ int64, node cluster.NodeID, what string) { fmt.Fprintln(&trace, node, what) }); err != nil {
				t.Error(err)
			}
			told := trace.String()
			text, _ := os.ReadFile(file)
			for line := range strings.Lines(string(text)) {
				line = strings.TrimSpace(line)
				if want, ok := strings.CutPrefix(line, "# wants: "); ok && !strings.Contains(told, want) {
					t.Errorf("it never happens: %s", want)
				}
				if never, ok := strings.CutPrefix(line, "# never: "); ok && strings.Contains(told, never) {
					t.Errorf("it happens: %s", never)
				}
			}
		})
	}
}

func read(t *testing.T, file string) *Schedule {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestPlanted holds the bugs that planted.sh plants to the code of today.
func TestPlanted(t *testing.T) {
	prereq.Programs(t, "patch")
	patches, err := filepath.Glob("testdata/planted/*.patch")
	if err != nil || len(patches) < 10 {
		t.Fatalf("%d patches: %v", len(patches), err)
	}
	for _, p := range patches {
		patch := exec.Command("patch", "--dry-run", "-s", "-p1", "-F", "3", "-d", "../../..", "-i", filepath.Join("internal/testing/sim", p))
		if out, err := patch.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", p, err, out)
		}
	}
}

// TestScheduleFile reads back what is written.
func TestScheduleFile(t *testing.T) {
	for seed := range uint64(200) {
		make := []func(uint64) *Schedule{New, NewServices}[seed%2]
		want := make(seed).String()
		p, err := Parse(want)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got := p.String(); got != want {
			t.Errorf("seed %d is read back as\n%s\nwant\n%s", seed, got, want)
		}
	}
	for _, text := range []string{"", "seed x\n----\n", "seed 1\n<cluster\n----\n", New(1).String() + "x down node1\n"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q is read without an error", text)
		}
	}
}

// TestSeedReproduces wants the same to happen again.
func TestSeedReproduces(t *testing.T) {
	for seed := uint64(1); seed < 20; seed++ {
		var told [2]string
		for i := range told {
			New(seed).Run(func(at int64, node cluster.NodeID, what string) { told[i] += fmt.Sprintln(at, node, what) })
		}
		if told[0] != told[1] {
			t.Errorf("seed %d: two runs differ", seed)
		}
	}
}
