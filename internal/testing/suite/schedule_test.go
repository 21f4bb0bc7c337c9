package main

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestDispatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entries := []entry{{name: "a"}, {name: "bbb"}, {name: "c"}, {name: "dd", alone: true}, {name: "refused"}, {name: "e"}, {name: "f"}}
		var mu sync.Mutex
		began, starts := time.Now(), map[string]time.Duration{}
		dispatch(entries, 2, func(e entry) bool { return e.name != "refused" }, func(e entry) {
			mu.Lock()
			starts[e.name] = time.Since(began)
			mu.Unlock()
			time.Sleep(time.Duration(len(e.name)) * time.Second)
		})
		for name, want := range map[string]time.Duration{"a": 0, "bbb": 0, "c": 1, "dd": 3, "e": 5, "f": 5} {
			if got, ok := starts[name]; !ok || got != want*time.Second {
				t.Errorf("%s started after %v (%t); want %v", name, got, ok, want*time.Second)
			}
		}
		if len(starts) != 6 || time.Since(began) != 6*time.Second {
			t.Errorf("%d entries ran in %v; want 6 in 6s", len(starts), time.Since(began))
		}
	})
}

func TestHeavyEntriesCountTwice(t *testing.T) {
	for jobs, want := range map[int]time.Duration{1: 4, 3: 4, 4: 2} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			dispatch(slices.Repeat([]entry{{heavy: true}}, 4), jobs, func(entry) bool { return true }, func(entry) { time.Sleep(time.Second) })
			if got := time.Since(began); got != want*time.Second {
				t.Errorf("four entries took %v with %d jobs; want %v", got, jobs, want*time.Second)
			}
		})
	}
}

func TestShortestRunFirst(t *testing.T) {
	t.Chdir(t.TempDir())
	var entries []entry
	for _, name := range strings.Fields("alone slow fast new") {
		entries = append(entries, entry{name: name, command: traced(name, "true"), alone: name == "alone"})
	}
	write(t, resultsFile, "slow\t900\t-\t-\t-\nfast\t2\t-\t-\t-\n")
	wantRun(t, entries, "new fast slow alone", "PASS: 4 passed")
	if table, err := loadResults(); err != nil || table["slow"].seconds <= 0 || table["slow"].seconds == 900 {
		t.Errorf("recorded %+v, %v; want the new duration", table["slow"], err)
	}
}

// Each command waits until the other has begun.
func TestEntriesRunAtOnceAfterAllSetups(t *testing.T) {
	t.Chdir(t.TempDir())
	meet := func(own, other string) entry {
		return entry{name: own, setup: []string{"touch .ready-" + own},
			command: "test -e .ready-" + other + " && touch ." + own + " && timeout 60 sh -c 'until test -e ." + other + "; do sleep 0.01; done'"}
	}
	var out strings.Builder
	if status := runEntries(&out, []entry{meet("a", "b"), meet("b", "a")}, longOptions{jobs: 2}); status != 0 {
		t.Errorf("exit status %d:\n%s", status, &out)
	}
}
