package clock

import (
	"slices"
	"testing"
)

const tenYears = Time(10 * 365 * 24 * 3600 * 1000)

// ticking is a cluster whose nodes send a timestamp every 3 seconds.
type ticking struct {
	Shared
	t      *testing.T
	nodes  []*Node // by node ID minus 1; nil before the first timestamp
	true   Time
	clocks map[int]Time // ahead of the true time, by node ID
	skews  []Time       // that NewSkew has reported
}

func newTicking(t *testing.T, nodes int) *ticking {
	return &ticking{t: t, nodes: make([]*Node, nodes), true: 1_800_000_000_000, clocks: map[int]Time{}}
}

func (k *ticking) known() []*Node {
	return slices.DeleteFunc(slices.Clone(k.nodes), func(n *Node) bool { return n == nil })
}

func (k *ticking) send(id int, at Time) {
	if k.nodes[id-1] == nil {
		k.nodes[id-1] = k.NewNode(at, k.known())
	}
	k.Observe(k.nodes[id-1], at, k.known(), k.known())
	if skew, changed := k.NewSkew(k.nodes[id-1]); changed {
		k.skews = append(k.skews, skew)
	}
}

// pass lets time pass, during which every node sends timestamps.
func (k *ticking) pass(ms Time) {
	k.t.Helper()
	for end := k.true + ms; k.true < end; {
		k.true += 3000
		for id := 1; id <= len(k.nodes); id++ {
			before := k.Now
			k.send(id, k.true+k.clocks[id])
			if before != 0 && (k.Now < before || k.Now > before+maxAdvance) {
				k.t.Fatalf("cluster time went from %d to %d", before, k.Now)
			}
		}
	}
}

// passed checks how far f advances cluster time, to within 10 seconds.
func (k *ticking) passed(want Time, f func()) {
	k.t.Helper()
	before := k.Now
	f()
	if got := k.Now - before; got < want-10_000 || got > want+10_000 {
		k.t.Errorf("%d ms have passed, want %d", got, want)
	}
}

func (k *ticking) offset(id int, want Time) {
	k.t.Helper()
	if got := k.Skew(k.nodes[id-1], k.known()); distance(got, want) > 4000 {
		k.t.Errorf("the clock of node %d is shown %v ms off, want %d", id, got, want)
	}
}

func TestClocksApart(t *testing.T) {
	for name, clocks := range map[string]map[int]Time{
		"one ahead":        {1: tenYears},
		"another ahead":    {2: tenYears},
		"one behind":       {3: -tenYears},
		"all apart":        {1: tenYears, 2: -tenYears},
		"all wrong, alike": {1: tenYears, 2: tenYears, 3: tenYears},
	} {
		t.Run(name, func(t *testing.T) {
			k := newTicking(t, 3)
			k.clocks = clocks
			k.pass(3000)
			k.passed(600_000, func() { k.pass(600_000) })
		})
	}
}

// A jump advances nothing and is reported once. Shown times follow the median clock.
func TestClockJumps(t *testing.T) {
	k := newTicking(t, 3)
	k.pass(60_000)
	recorded := k.Now
	at := k.true / 1000
	shown := func() {
		t.Helper()
		if got := k.Shown(recorded) / 1000; got < at-5 || got > at+5 {
			t.Errorf("the latest transition is shown %d s off", got-at)
		}
	}
	for _, step := range []struct {
		node int
		to   Time
	}{{1, tenYears}, {1, 0}, {2, -tenYears}, {2, 3_600_000}, {2, 0}} {
		k.clocks[step.node], k.skews = step.to, nil
		k.passed(120_000, func() { k.pass(120_000) })
		k.offset(step.node, step.to)
		shown()
		if len(k.skews) != 1 || (k.skews[0] == 0) != (step.to == 0) {
			t.Errorf("a jump to %d is reported as %v", step.to, k.skews)
		}
	}
	for id := 1; id <= 3; id++ { // all are set right, one after the other
		k.clocks[id] = -7_200_000
		k.passed(60_000, func() { k.pass(60_000) })
	}
	shown()
	k.offset(1, 0)
}

// Of two nodes the one that is ahead is the one that differs; alone a clock is right.
func TestClocksOfFew(t *testing.T) {
	k := newTicking(t, 2)
	k.clocks[2] = tenYears
	k.pass(30_000)
	k.offset(1, 0)
	k.offset(2, tenYears)
	k.passed(300_000, func() { k.pass(300_000) })
	k = newTicking(t, 1)
	k.pass(30_000)
	k.clocks[1] = tenYears
	k.passed(300_000, func() { k.pass(300_000) })
	k.offset(1, 0)
}

// Delays of messages, and clocks that run a little fast or slow, add up to nothing.
func TestClockDelays(t *testing.T) {
	k := newTicking(t, 4)
	k.pass(3000)
	k.passed(86_400_000, func() {
		for i := range Time(28_800) {
			k.clocks[1], k.clocks[2], k.clocks[3] = -(i*37)%2500, i/10, -i/10 // late; 33 ppm
			k.pass(3000)
		}
	})
	for _, note := range k.skews {
		t.Errorf("a skew of %d ms is reported", note)
	}
}
