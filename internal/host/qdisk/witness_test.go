package qdisk

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

const (
	witnessLease = 4 * token
	loneLease    = 150 * time.Second
)

var guard = Guard{RingLease: 2 * token, DeviceTimeout: 5 * time.Second}

func newPair(t *testing.T) *world {
	return newWorld(t, 2, func(q *conf.QuorumDisk) {
		q.Witness, q.Votes, q.Lease, q.LoneLease, q.RingLease = true, 1, witnessLease, loneLease, guard.RingLease
	})
}

func (w *world) split() {
	w.ring(1)
	w.ring(2)
}

func TestLoneNodeOutlastsAStorageRestart(t *testing.T) {
	for _, broken := range []bool{false, true} {
		w := newPair(t)
		w.node(2).frozen = true
		w.ring(1)
		w.run(token)
		n := w.node(1)
		n.hung, n.broken = !broken, broken
		w.run(timing.StorageRestart)
		n.hung, n.broken = false, false
		if w.run(loneLease); n.interrupted || n.guarded < w.now {
			t.Errorf("errors %v: the vote was interrupted: %v; the watchdog's lease has %v left", broken, n.interrupted, n.guarded-w.now)
		}
		n.hung = true
		if w.run(loneLease + token); w.voters() != 0 || n.guarded > w.now {
			t.Errorf("errors %v: the lone lease does not end", broken)
		}
	}
}

func TestLeaseIsShortAgainWhenThePeerReturns(t *testing.T) {
	w := newPair(t)
	w.node(2).frozen = true
	w.ring(1)
	w.run(token)
	w.node(2).frozen = false
	w.ring(1, 2)
	w.run(token)
	if lease, left := w.disk.Blocks[1].Lease, w.node(1).guarded-w.now; lease != witnessLease || left > lease {
		t.Errorf("the block states %v, and the watchdog allows %v; want %v", lease, left, witnessLease)
	}
}

// Release 0.5 does not read the lease, and would take the vote too early.
func TestNoLoneLeaseBesideAnOlderRelease(t *testing.T) {
	w := newPair(t)
	w.node(2).frozen = true
	w.disk.Blocks[2].Format = termsFormat - 1
	w.ring(1)
	if w.run(token); w.voters() != SetOf(1) || w.disk.Blocks[1].Lease != witnessLease {
		t.Errorf("voters %v with the lease %v", w.voters().IDs(), w.disk.Blocks[1].Lease)
	}
}

func TestReturningNodeWaitsForTheLoneLease(t *testing.T) {
	for _, off := range []bool{false, true} {
		w := newPair(t)
		w.node(2).frozen = true
		w.ring(1)
		w.run(token)
		stale := SilentClaim{1, w.disk.Blocks[1].Beat - 1}
		w.node(1).frozen, w.node(2).frozen = true, false
		w.ring(2)
		w.node(2).set.Incarnation++
		w.restart(2)
		w.run(2 * token)
		n := w.node(2)
		n.PoweredOff(stale)
		if w.run(witnessLease + 2*token); w.voters() != 0 || !strings.Contains(n.Status().Problem, "node 1 had the vote and is silent") {
			t.Fatalf("voters %v; problem %q", w.voters().IDs(), n.Status().Problem)
		}
		if off {
			n.PoweredOff(n.Awaited())
		}
		if w.run(token); w.voters().Has(2) != off {
			t.Errorf("off %v: voters %v", off, w.voters().IDs())
		}
		if w.run(loneLease); w.voters() != SetOf(2) {
			t.Errorf("off %v: voters %v after the lease", off, w.voters().IDs())
		}
	}
}

// Node 2 is the master.
func TestStandingDecidesASplit(t *testing.T) {
	guests := func(n uint16) Standing { return Standing{SplitRank: cluster.SplitRank{Weight: n}} }
	unplugged := Standing{SplitRank: cluster.SplitRank{Weight: 5}, NetworkFaults: 1}
	drained := Standing{SplitRank: cluster.SplitRank{Weight: 9, Drained: true}}
	for _, tt := range []struct {
		name       string
		one, two   Standing
		masterWins bool
		winner     cluster.NodeID
	}{
		{"equal", guests(2), guests(2), false, 2},
		{"more guests", guests(3), guests(2), false, 1},
		{"master_wins", guests(3), guests(0), true, 2},
		{"pulled cable", guests(0), unplugged, false, 1},
		{"failed switch", unplugged, Standing{NetworkFaults: 1}, false, 1},
		{"drained", guests(0), drained, false, 1},
		{"drained beside a pulled cable", unplugged, drained, false, 1},
	} {
		w := newPair(t)
		for i, s := range []Standing{tt.one, tt.two} {
			w.nodes[i].SetStanding(s)
			w.nodes[i].set.MasterWins, w.nodes[i].master = tt.masterWins, i == 1
		}
		w.split()
		if w.run(token); w.voters() != SetOf(tt.winner) || w.node(tt.winner).interrupted {
			t.Errorf("%s: voters %v; want node %d without interruption", tt.name, w.voters().IDs(), tt.winner)
		}
	}
}

func TestHeuristicsOutrankTheStanding(t *testing.T) {
	w := newPair(t)
	w.node(1).SetStanding(Standing{SplitRank: cluster.SplitRank{Weight: 5}})
	w.node(1).SetScore(w.now, Score{Known: true, Points: 1})
	w.split()
	if w.run(token); w.voters() != SetOf(2) {
		t.Errorf("voters %v", w.voters().IDs())
	}
}

func TestCopyOfTheWitnessGetsNoVote(t *testing.T) {
	w := newPair(t)
	copied := w.disk
	copied.Identity = "copy"
	w.node(2).copied = &copied
	w.run(2 * time.Second)
	w.split()
	w.run(token)
	w.node(2).set.Incarnation++
	w.restart(2)
	if w.run(2 * loneLease); w.voters() != SetOf(1) || !strings.Contains(w.node(2).Status().Problem, "only after this node has seen node 1") {
		t.Fatalf("voters %v; problem %q", w.voters().IDs(), w.node(2).Status().Problem)
	}
	w.ring(1, 2)
	w.node(1).copied = &copied
	if w.run(token); w.voters() != SetOf(1, 2) || w.node(1).Paired() != "copy" {
		t.Errorf("after both have moved to the copy: voters %v, paired on %q", w.voters().IDs(), w.node(1).Paired())
	}
}

// A clone of a block device has the identity of its original. Any quorum disk notices it while the nodes are members.
func TestCloneLosesItsVote(t *testing.T) {
	for _, w := range []*world{newPair(t), newWorld(t, 2, nil)} {
		clone := w.disk
		w.node(1).copied = &clone
		w.run(witnessLease + 4*token)
		w.split()
		if w.run(2 * loneLease); w.voters() != SetOf(1) || w.node(2).Paired() != "" {
			t.Errorf("voters %v; node 2 is paired on %q", w.voters().IDs(), w.node(2).Paired())
		}
	}
}

// A member whose storage has failed looks like one with a copy, but gives up its vote.
func TestMemberWithoutStorageIsNoCopy(t *testing.T) {
	w := newPair(t)
	w.node(1).hung = true
	w.run(2 * loneLease)
	w.split()
	if w.run(token); w.voters() != SetOf(2) || w.node(2).interrupted {
		t.Errorf("voters %v", w.voters().IDs())
	}
}

func TestEndedAfterAPulledCord(t *testing.T) {
	for _, guarded := range []bool{true, false} {
		w := newPair(t)
		if !guarded {
			w.node(2).SetGuard(Guard{})
			w.run(token)
		}
		w.node(2).frozen = true
		deadline := w.now + timing.Ended(witnessLease, 2*guard.DeviceTimeout)
		w.run(token)
		w.ring(1)
		if w.run(deadline - w.now - 2*time.Second); w.node(1).Ended() != 0 {
			t.Errorf("guarded %v: ended before the deadline", guarded)
		}
		if w.run(4 * time.Second); w.node(1).Ended().Has(2) != guarded {
			t.Errorf("guarded %v: ended %v", guarded, w.node(1).Ended().IDs())
		}
	}
}

// world.run fails if a node counts as ended while its watchdog may still let it run.
func TestWitnessUnderRandomFaults(t *testing.T) {
	ended := 0
	for seed := range prereq.ByTier[uint64](40, 2000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, w := rand.New(rand.NewPCG(seed, 1)), newPair(t)
			for range 40 {
				n, on := w.nodes[rng.IntN(2)], rng.IntN(3) == 0
				switch rng.IntN(7) {
				case 0:
					n.frozen = on
				case 1:
					n.hung = on
				case 2:
					n.broken = on
				case 3:
					w.restart(n.set.Local)
				case 4:
					n.SetStanding(Standing{NetworkFaults: uint8(rng.IntN(2))})
				case 5:
					w.split()
				default:
					w.ring(1, 2)
				}
				w.run([]time.Duration{0, tick, 3 * tick, time.Second, token, witnessLease + token}[rng.IntN(6)])
				ended += len((w.node(1).Ended() | w.node(2).Ended()).IDs())
			}
			for _, n := range w.nodes {
				n.frozen, n.hung, n.broken = false, false, false
			}
			w.split()
			if w.run(loneLease + 3*token); len(w.voters().IDs()) != 1 {
				t.Errorf("nodes %v vote in the end", w.voters().IDs())
			}
		})
	}
	if ended == 0 {
		t.Error("no node ever counted as ended")
	}
}
