package rgmanager

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

const tenYears = Time(10 * 365 * 24 * 3600 * 1000)

// ticking is a machine with nodes of which each tells its clock every 3 seconds.
type ticking struct {
	t      *testing.T
	m      *Manager
	true   Time
	clocks map[cluster.NodeID]Time // ahead of the true time
	notes  []string
}

func newTicking(t *testing.T, nodes int) *ticking {
	t.Helper()
	var b strings.Builder
	ev := View{Ring: cluster.RingID{Node: 1, Seq: 4}, Quorate: true}
	for i := 1; i <= nodes; i++ {
		fmt.Fprintf(&b, `<clusternode name="n%d" nodeid="%d"/>`, i, i)
		ev.Online = ev.Online.With(cluster.NodeID(i))
		ev.Members = append(ev.Members, Member{Node: cluster.NodeID(i)})
	}
	m, err := New(`<cluster name="c" config_version="1"><clusternodes>` + b.String() + `</clusternodes><rm><vm name="a"/></rm></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	m.Step(ev)
	return &ticking{t: t, m: m, true: 1_800_000_000_000, clocks: map[cluster.NodeID]Time{}}
}

// pass lets time pass, in which every node speaks.
func (k *ticking) pass(ms Time) {
	k.t.Helper()
	for end := k.true + ms; k.true < end; {
		k.true += 3000
		for _, id := range k.m.nodeIDs() {
			before := k.m.Now
			for _, a := range k.m.Clock(id, k.true+k.clocks[id]) {
				k.notes = append(k.notes, a.String())
			}
			if before != 0 && (k.m.Now < before || k.m.Now > before+trusted) {
				k.t.Fatalf("the manager's time went from %d to %d", before, k.m.Now)
			}
		}
	}
}

// passed wants so much to have passed for the machine, to within 10 seconds.
func (k *ticking) passed(want Time, f func()) {
	k.t.Helper()
	before := k.m.Now
	f()
	if got := k.m.Now - before; got < want-10_000 || got > want+10_000 {
		k.t.Errorf("%d ms have passed for the machine, want %d", got, want)
	}
}

func (k *ticking) offset(id cluster.NodeID, want Time) {
	k.t.Helper()
	if got := k.m.offset(k.m.Nodes[id]); got == nil || *got < want-4000 || *got > want+4000 {
		k.t.Errorf("the clock of node %d is shown %v ms off, want %d", id, got, want)
	}
}

func TestClocksApart(t *testing.T) {
	for name, clocks := range map[string]map[cluster.NodeID]Time{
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

// What jumps moves nothing, is told once, and what is shown follows most clocks.
func TestClockJumps(t *testing.T) {
	k := newTicking(t, 3)
	k.pass(60_000)
	k.m.Services["vm:a"].Changed = k.m.Now
	at := k.true / 1000
	shown := func() {
		t.Helper()
		if got := k.m.Status(1).Services[0].LastTransition; got < at-5 || got > at+5 {
			t.Errorf("the latest transition is shown %d s off", got-at)
		}
	}
	for _, step := range []struct {
		node cluster.NodeID
		to   Time
	}{{1, tenYears}, {1, 0}, {2, -tenYears}, {2, 3_600_000}, {2, 0}} {
		k.clocks[step.node], k.notes = step.to, nil
		k.passed(120_000, func() { k.pass(120_000) })
		k.offset(step.node, step.to)
		shown()
		if len(k.notes) != 1 || strings.Contains(k.notes[0], "synchronized again") != (step.to == 0) {
			t.Errorf("a jump to %d is told as %q", step.to, k.notes)
		}
	}
	for id := cluster.NodeID(1); id <= 3; id++ { // all are set right, one after the other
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
	if k.m.Clock(9, k.true) != nil || k.m.offset(&node{}) != nil {
		t.Error("there is a clock of a node that there is not")
	}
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
	for _, note := range k.notes {
		t.Errorf("told: %s", note)
	}
}
