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
	unlucky := newRound(0, "first", 0).FirstSeed + 1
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
	c := criterion{batch: []scheduleGenerator{{name: shortDefaults, schedule: schedule, share: 1}}, search: 3, confirmation: 1, cpuLimit: time.Hour,
		save: func(l *ledger) error { return errors.Join(l.save(file), interruption) }}
	run := func(code string, wantOpen, wantRounds int) *ledger {
		t.Helper()
		l, err := loadLedger(file)
		if err != nil {
			t.Fatal(err)
		}
		if open, err := c.run(l, code); !errors.Is(err, interruption) || len(open) != wantOpen || len(l.Rounds) != wantRounds {
			t.Fatalf("%d failures are open after %d rounds (%v); want %d and %d", len(open), len(l.Rounds), err, wantOpen, wantRounds)
		}
		return l
	}
	run("first", 0, 1)
	interruption = nil
	run("second", 1, 1)
	run("third", 1, 1)
	broken = "I15"
	run("fourth", 0, 2)
	l := run("fifth", 0, 2)
	if first := l.Rounds[0]; first.Short != 3 || first.Others["I10"] != 1 || len(first.OtherSeeds) != 1 || l.Rounds[1].Short != 1 || l.Rounds[1].Code != "fourth" {
		t.Errorf("the rounds are %v; want each schedule once, and one failure of I10", l.Rounds)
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
