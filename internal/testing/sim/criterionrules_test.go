package sim

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"
)

// Neither a rerun, nor a change of the code, nor an earlier failure of another kind gets a safety failure past the
// criterion. Only its fix does.
func TestCriterionKeepsItsFailures(t *testing.T) {
	file, broken, interruption := filepath.Join(t.TempDir(), "ledger.json"), "I1", errors.New("interrupted")
	unlucky := newLedger("first").FirstSeed + 1
	schedule := func(seed uint64) *Schedule {
		p := &Schedule{Seed: seed, settings: defaultSettings(2, 1, "/witness")}
		if p.add(0, "brief"); seed == unlucky {
			p.observe = func(s *Sim) {
				s.fail("I10", "planted")
				s.after(10_000, func() { s.fail(broken, "planted") })
			}
		}
		return p
	}
	c := criterion{batch: []scheduleGenerator{{name: shortDefaults, schedule: schedule, share: 2}}, cpuLimit: 2 * time.Second,
		save: func(l *ledger) error {
			l.CPUSeconds = float64(l.Batches)
			return errors.Join(l.save(file), interruption)
		}}
	run := func(code string, wantOpen int) *ledger {
		t.Helper()
		l, err := loadLedger(file, code)
		if err != nil {
			t.Fatal(err)
		}
		if open, err := c.run(l); !errors.Is(err, interruption) || len(open) != wantOpen {
			t.Fatalf("%d failures are open (%v); want %d", len(open), err, wantOpen)
		}
		return l
	}
	run("first", 0)
	interruption = nil
	run("second", 1)
	run("third", 1)
	broken = "I15"
	l := run("fourth", 0)
	if l.Short < 2 || l.Others["I10"] != 1 || len(l.OtherSeeds) != 1 || len(l.Failures) != 1 || l.Code != "first" {
		t.Fatalf("the ledger has %v; want each schedule once, and one failure of each kind", l)
	}
	if l.Failures[0].Minimized == nil || l.OtherSeeds[0].Minimized == nil {
		t.Errorf("a failure is not minimized: %+v and %+v", l.Failures, l.OtherSeeds)
	}
}

func TestDecisionHashIgnoresTests(t *testing.T) {
	tree := fstest.MapFS{"core/a.go": {}, "model/a.go": {}, "cmand/daemon/a.go": {}, "host/qdisk/a.go": {}, "host/watchdog/a.go": {}}
	hashWith := func(name string) string {
		tree[name] = &fstest.MapFile{Data: []byte("package a")}
		sum, err := decisionHash(tree)
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}
	if before := hashWith("web/a.go"); hashWith("core/a_test.go") != before || hashWith("core/a.go") == before {
		t.Error("the hash must change with the decision code, and only with it")
	}
}
