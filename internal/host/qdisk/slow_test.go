package qdisk

import (
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// slowPair has the timeouts of ccs --setup. Each write of a node takes its latency, as on a server during a backup.
type slowPair struct {
	*world
	latency [2]time.Duration
}

const slowLease, slowMembership = 34 * time.Second, 6600 * time.Millisecond

func newSlowPair(t *testing.T, latency [2]time.Duration) slowPair {
	return slowPair{newWorld(t, 2, func(q *conf.QuorumDisk) {
		q.Witness, q.Votes, q.Interval, q.Timeout, q.Lease, q.LoneLease = true, 1, 300*time.Millisecond, 1200*time.Millisecond, slowLease, 5*time.Minute
		q.VoteTimeout, q.SyncTimeout = 3*time.Second, 3*time.Second
	}), latency}
}

// pass lets time pass until `done` reports true, and returns how long that took.
func (w slowPair) pass(limit time.Duration, done func() bool) time.Duration {
	began := w.now
	for w.now < began+limit && !done() {
		for i, n := range w.nodes {
			n.hung = n.phase == 1 && w.now < n.cycle.Start+w.latency[i]
		}
		w.run(tick)
	}
	return w.now - began
}

func never() bool { return false }

func eachSlowPair(t *testing.T, test func(w slowPair)) {
	for _, seconds := range [][2]time.Duration{{0, 0}, {1, 1}, {3, 3}, {6, 6}, {10, 10}, {15, 15}, {0, 10}, {10, 0}, {2, 12}} {
		for phase := range time.Duration(4) {
			w := newSlowPair(t, [2]time.Duration{seconds[0] * time.Second, seconds[1] * time.Second})
			w.pass(time.Minute+phase*max(w.latency[0], w.latency[1])/4, never)
			test(w)
		}
	}
}

func TestSurvivorKeepsItsVoteOnASlowWitness(t *testing.T) {
	eachSlowPair(t, func(w slowPair) {
		survivor := w.node(1)
		w.node(2).frozen = true
		w.pass(slowMembership, never)
		w.ring(1)
		took := w.pass(5*time.Minute, func() bool { return survivor.polledRing == survivor.installed && survivor.cast })
		if survivor.interrupted || took > slowLease {
			t.Errorf("latency %v: the survivor votes after %v; interrupted: %v", w.latency, took, survivor.interrupted)
		}
	})
}

func TestPulseOnASlowWitness(t *testing.T) {
	eachSlowPair(t, func(w slowPair) {
		var pulse cluster.Pulse
		silent := func() bool {
			pulse = w.node(1).Pulse(w.now, 2)
			return !pulse.Beats
		}
		if took := w.pass(2*time.Minute, silent); !pulse.Beats {
			t.Errorf("latency %v: a live node seems silent after %v", w.latency, took)
		}
		w.node(2).frozen = true
		lag := pulse.Lag
		if took := w.pass(5*time.Minute, silent); took > slowMembership+lag {
			t.Errorf("latency %v: the pulse outlasts its node by %v; the lag is %v", w.latency, took, lag)
		}
	})
}

func TestStampCountsOnceItIsWritten(t *testing.T) {
	w := newSlowPair(t, [2]time.Duration{10 * time.Second, 10 * time.Second})
	w.pass(time.Minute+time.Second, never)
	w.node(1).RaiseEpochStamp(cluster.EpochStamp{Epoch: 7})
	w.pass(slowLease, func() bool { return w.node(1).EpochStamp().Epoch == 7 })
	if got, written := w.node(1).EpochStamp().Epoch, w.disk.Blocks[1].Epoch; got != 7 || written != 7 {
		t.Errorf("the stamp has epoch %d, and the disk %d", got, written)
	}
}
