package qdisk

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

const detection = shortToken * 11 / 5

// crowd is three or more nodes with a witness. The nodes in `passing` pass the token.
type crowd struct {
	*world
	passing Set
}

func newCrowd(t *testing.T, nodes, cards int, independent bool) *crowd {
	w := &crowd{world: newWorld(t, nodes, func(q *conf.QuorumDisk) {
		q.Witness, q.Independent, q.Lease, q.RingLease = true, independent, witnessLease, guard.RingLease
		q.SyncTimeout, q.VoteTimeout, q.Interval, q.Timeout = shortToken, shortToken, shortToken/4, shortToken
	})}
	for _, n := range w.nodes {
		n.set.Detection, n.set.Membership = detection, detection+5*time.Second
		n.cabled = cabled{ShortFacts: ShortFacts{Hardware: true}, cable: cluster.Cable{Cards: cards}}
	}
	w.passing = w.node(1).nodes
	w.pass(5 * time.Second)
	return w
}

// pass runs the nodes, and fails if one counts another as ended while that one may still feed its device.
func (w *crowd) pass(d time.Duration) {
	w.t.Helper()
	for end := w.now + d; w.now < end; w.run(tick) {
		for _, n := range w.nodes {
			if w.passing.Has(n.set.Local) {
				n.Confirmed = w.now
			}
			n.cable.Sampled = w.now
			n.Short = n.SetCable(w.now, n.cable, n.Short)
			for _, id := range n.ShortEnded().IDs() {
				if o := w.node(id); o.Contact() == 0 || n.lastRead < o.Contact()+timing.ShortFeed(guard.DeviceTimeout)+timing.ResetTime(guard.DeviceTimeout) {
					w.t.Fatalf("at %v, node %d counts node %d as ended, whose lease is %+v", w.now, n.set.Local, id, o.Short)
				}
			}
		}
	}
}

// lose takes the cluster links of some nodes, and lets corosync notice that.
func (w *crowd) lose(ids ...cluster.NodeID) {
	rest := w.passing &^ SetOf(ids...)
	w.passing = 0
	w.pass(detection)
	w.ring(rest.IDs()...)
	for _, id := range ids {
		w.ring(id)
	}
	if w.node(1).isQuorum(rest) {
		w.passing = rest
	}
}

func (w *crowd) lease(id cluster.NodeID) cluster.ShortLease {
	return w.node(id).ShortLease(time.Unix(0, 0))
}

func TestOffersOfThree(t *testing.T) {
	if s := newCrowd(t, 3, 2, false).lease(1); s.InForce || !strings.Contains(s.Problem, "not declared independent") {
		t.Errorf("without a declaration, the lease is %+v", s)
	}
	w := newCrowd(t, 3, 1, true)
	if s := w.lease(1); !s.InForce {
		t.Errorf("with a declaration, the lease is %+v", s)
	}
	w.lose(3)
	if w.pass(5 * time.Second); w.node(1).Contact()+w.node(2).Contact()+w.node(3).Contact() != 0 {
		t.Errorf("a node is bound, although no quorum could replace it: %+v", w.lease(1))
	}
}

func TestOnlyAMajorityJudges(t *testing.T) {
	for lost, ended := range map[Set]Set{SetOf(5): SetOf(5), SetOf(4, 5): SetOf(4, 5), SetOf(3, 4, 5): 0} {
		w := newCrowd(t, 5, 1, true)
		for _, id := range lost.IDs() {
			w.node(id).hung = true
		}
		w.lose(lost.IDs()...)
		w.pass(timing.ShortEnded(guard.DeviceTimeout) + 2*time.Second)
		if got := w.node(1).ShortEnded(); got != ended {
			t.Errorf("after the loss of %v, %v have ended; want %v", lost.IDs(), got.IDs(), ended.IDs())
		}
	}
}

// Node 3 passes the token with node 2 after its last packet to node 1, and without the witness.
func TestMajorityCountsFromItsRing(t *testing.T) {
	w := newCrowd(t, 3, 1, true)
	w.node(1).cable.Heard, w.node(3).hung, w.passing = w.now, true, SetOf(2, 3)
	w.pass(3 * time.Second)
	w.passing = w.node(1).nodes
	w.lose(3)
	if w.pass(time.Minute); w.node(1).ShortEnded() != SetOf(3) {
		t.Errorf("the lease of node 3 does not end: %+v", w.lease(1))
	}
}

func TestVotelessWitnessDelaysNoRing(t *testing.T) {
	w := newCrowd(t, 3, 1, false)
	w.node(1).hung = true
	w.ring(1, 2)
	w.ring(3)
	w.restart(1)
	if w.pass(tick); w.node(1).polledRing != w.node(1).installed || w.node(2).polledRing != w.node(2).installed || w.node(2).interrupted {
		t.Error("corosync must wait for a verdict, or the witness counts as offline")
	}
}

func TestOverdue(t *testing.T) {
	for _, c := range []struct {
		name    string
		cards   int
		fault   func(*crowd) // node 3 has just lost the witness
		overdue bool
	}{
		{"two cards", 2, func(*crowd) {}, true},
		{"one card", 1, func(*crowd) {}, false},
		{"it still writes", 2, func(w *crowd) { w.node(3).hung = false }, false},
		{"separate faults", 2, func(w *crowd) { w.pass(20 * time.Second) }, false},
		{"the survivor has lost the witness too", 2, func(w *crowd) { w.node(1).hung = true; w.pass(3 * time.Second); w.node(1).hung = false }, false},
	} {
		w := newCrowd(t, 3, c.cards, false)
		w.node(3).hung = true
		c.fault(w)
		w.lose(3)
		if w.pass(timing.ShortOutage + 4*time.Second - detection); w.lease(1).Of(3).Overdue {
			t.Errorf("%s: node 3 is overdue before TCP has retransmitted", c.name)
		}
		if w.pass(3 * time.Second); w.lease(1).Of(3).Overdue != c.overdue {
			t.Errorf("%s: the lease is %+v; want overdue: %v", c.name, w.lease(1), c.overdue)
		}
	}
}

func TestOnlyLaterHeartbeatsProveAPowerOff(t *testing.T) {
	for _, writes := range []bool{true, false} {
		w := newCrowd(t, 3, 1, false)
		w.node(3).hung = !writes
		w.ring(1, 2) // as if the witness were so slow that the node still seems to write
		w.ring(3)
		w.pass(tick)
		before := w.node(1).Pulse(w.now, 3)
		w.pass(2 * time.Second)
		w.node(3).frozen = true
		w.pass(10 * time.Second)
		if after := w.node(1).Pulse(w.now, 3); !before.Beats || after.Interrupted(before) != writes {
			t.Errorf("the node writes: %v; its pulse was %+v, and is %+v", writes, before, after)
		}
	}
}
