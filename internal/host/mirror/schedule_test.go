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
	seeds  uint64
	themes []theme  // the seeds take them in turn
	kept   []string // schedules that are too rare among the random ones
}

// theme is a kind of random schedule. A fault that needs three others would otherwise be too rare.
type theme struct {
	opening string // the first events, each with its semicolon
	verbs   string // of the random events; a repeated verb is more likely
}

// schedule gives the verb "crash" its number.
func (s search) schedule(seed uint64) string {
	r, pauses := rand.New(rand.NewPCG(seed, 0)), []int{1, 2, 3, 5, 12, 20, 40, 100}
	theme := s.themes[seed%uint64(len(s.themes))]
	verbs := strings.Fields(theme.verbs)
	var events []string
	for range 2 + r.IntN(7) {
		verb := verbs[r.IntN(len(verbs))]
		if verb == "crash" {
			verb = fmt.Sprint(crashVerb, 1+r.IntN(16))
		}
		events = append(events, fmt.Sprint(pauses[r.IntN(len(pauses))], " ", verb, " ", 1+r.IntN(2)))
	}
	return theme.opening + strings.Join(events, "; ")
}

// crashVerb is followed by the argument of drbdtest.Host.Crash.
const crashVerb = "crash/"

func crashPoint(verb string) (n int, isCrash bool) {
	_, err := fmt.Sscanf(verb, crashVerb+"%d", &n)
	return n, err == nil
}

// sharedThemes returns the themes of disks and of the fencing, with further verbs. The guest begins on node 1.
func sharedThemes(more string) []theme {
	disks := "disk-fails disk-fails disk-fails disk-missing disk-works disk-works disk-blank disk-hangs " +
		"cable-out cable-in cable-in cut cut up up up migrate restart crash address-off address-on " + more
	fencing := "fence-fails fence-hangs fence-late fence-works cable-out cable-out cable-in disk-hangs disk-works migrate isolate rejoin cut up crash " + more
	return []theme{
		{"", disks},
		{"0 cable-out 1; 20 disk-fails 1; ", disks}, // the newest data is on the failed disk
		{"0 cut 2; 40 disk-missing 1; 0 cut 1; 0 address-off 1; 5 up 1; ", disks},
		{"0 disk-fails 1; ", disks}, // the guest continues on the disk of its peer
		{"", fencing},
		{"0 fence-fails 2; 0 disk-hangs 2; 0 cable-out 2; ", fencing},               // node 2 cannot outdate its replica
		{"0 fence-fails 1; 0 fence-fails 2; 0 migrate 2; 3 cable-out 1; ", fencing}, // both nodes are Primary
	}
}

// mendHosts ends the faults that the model keeps for each host.
const mendHosts = "0 crash/0 1; 0 crash/0 2; 0 address-on 1; 0 address-on 2; 0 disk-works 1; 0 disk-works 2"

// run plays each schedule in its own bubble. `try` returns the result of drbdtest.Pair.Failure.
func (s search) run(t *testing.T, try func(t *testing.T, seed uint64, schedule string) string) {
	check := func(seed uint64, schedule string) {
		var failure string
		synctest.Test(t, func(t *testing.T) { failure = try(t, seed, schedule) })
		report(t, seed, schedule, failure)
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

// report shows the model's log only with -play.
func report(t *testing.T, seed uint64, schedule, failure string) {
	if *onlyPlay == "" {
		failure, _, _ = strings.Cut(failure, "\n")
	}
	if failure != "" {
		t.Errorf("-from %d -play '%s': %s", seed, schedule, failure)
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
