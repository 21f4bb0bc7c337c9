package mirror_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/drbdtest"
)

var (
	seedCount = flag.Uint64("seeds", 0, "the number of random schedules, in place of the test's own")
	firstSeed = flag.Uint64("from", 0, "the first seed")
	onlyPlay  = flag.String("play", "", "play only this schedule, such as '5 cable-out 1; 20 cut 1', and show its log")
)

// search is a set of schedules. Each event of a schedule has the seconds since the previous one, a verb and a node.
type search struct {
	seeds uint64
	verbs string   // of random events; a repeated verb is more likely
	kept  []string // schedules that are too rare among the random ones
}

func (s search) schedule(seed uint64) string {
	r, verbs, pauses := rand.New(rand.NewPCG(seed, 0)), strings.Fields(s.verbs), []int{1, 2, 3, 5, 12, 20, 40, 100}
	var events []string
	for range 2 + r.IntN(5) {
		events = append(events, fmt.Sprint(pauses[r.IntN(len(pauses))], " ", verbs[r.IntN(len(verbs))], " ", 1+r.IntN(2)))
	}
	return strings.Join(events, "; ")
}

// run plays each schedule in its own bubble. `try` returns the result of drbdtest.Pair.Failure.
func (s search) run(t *testing.T, try func(t *testing.T, seed uint64, schedule string) string) {
	check := func(seed uint64, schedule string) {
		var failure string
		synctest.Test(t, func(t *testing.T) { failure = try(t, seed, schedule) })
		if *onlyPlay == "" {
			failure, _, _ = strings.Cut(failure, "\n")
		}
		if failure != "" {
			t.Errorf("-from %d -play '%s': %s", seed, schedule, failure)
		}
	}
	if *onlyPlay != "" {
		for seed := range cmp.Or(*seedCount, 1) {
			check(*firstSeed+seed, *onlyPlay)
		}
		return
	}
	for _, schedule := range s.kept {
		check(*firstSeed, schedule)
	}
	for seed := range cmp.Or(*seedCount, s.seeds) {
		check(*firstSeed+seed, s.schedule(*firstSeed+seed))
	}
}

func play(p *drbdtest.Pair, schedule string, apply func(verb string, id cluster.NodeID)) {
	for event := range strings.SplitSeq(schedule, "; ") {
		var seconds time.Duration
		var verb string
		var id cluster.NodeID
		if _, err := fmt.Sscan(event, &seconds, &verb, &id); err != nil {
			p.Fail("cannot read the event %q: %v", event, err)
			return
		}
		time.Sleep(seconds * time.Second)
		p.Trace("-- %s %d", verb, id)
		if !applyToHost(p.Host(id), verb) {
			apply(verb, id)
		}
	}
}

var diskVerbs = map[string]drbdtest.Disk{"disk-works": drbdtest.DiskWorks, "disk-missing": drbdtest.DiskMissing,
	"disk-fails": drbdtest.DiskFailed, "disk-hangs": drbdtest.DiskHangs}

// applyToHost carries out an event that only the model sees, and reports whether the verb is one.
func applyToHost(h *drbdtest.Host, verb string) bool {
	switch disk, ofDisk := diskVerbs[verb]; {
	case ofDisk:
		h.SetDisk(disk)
	case verb == "disk-blank":
		h.ReplaceDisk()
	case verb == "address-off", verb == "address-on":
		h.SetAddress(verb == "address-on")
	default:
		return false
	}
	return true
}

// writes reports whether the guest of a resource makes progress.
func writes(p *drbdtest.Pair, resource string) bool {
	before := p.Written(resource)
	time.Sleep(3 * drbdtest.Tick)
	return p.Written(resource) > before
}

func wantRepaired(p *drbdtest.Pair, resources ...string) {
	for _, name := range resources {
		if !writes(p, name) {
			p.Fail("the guest of %s does not work after the repair", name)
		}
		if !p.Healed(name) {
			p.Fail("the mirror %s is not in order after the repair", name)
		}
	}
}
