package qdisk

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/prereq"
)

const (
	tick  = 100 * time.Millisecond
	token = 10 * time.Second
)

var passing = Score{Known: true, Points: 1, Latest: 1}

// world is a disk, and nodes that run an Election against a model of votequorum.
type world struct {
	t       *testing.T
	now     time.Duration
	disk    Contents
	nodes   []*node
	seq     uint64
	evicted Set
}

type node struct {
	*Election
	frozen, hung, broken bool // the process; its I/O; its I/O

	copied          *Contents     // the copy of the disk that it uses; nil for the original
	guarded, inRing time.Duration // ends of the two leases that its watchdog enforces
	cabled

	phase int // of the cycle: idle, write, read, complete
	cycle Cycle
	due   time.Duration

	installed, polledRing Ring
	cast                  bool
	polled                time.Duration
	interrupted           bool // it answered NoVote since the cluster was formed
}

// newWorld returns a healthy cluster. Node 2 started first and is the master.
func newWorld(t *testing.T, n int, adjust func(*conf.QuorumDisk)) *world {
	w := &world{t: t, now: time.Hour, disk: Contents{Identity: "original"}}
	set := Settings{Cluster: "c", NodeVotes: map[cluster.NodeID]int{}, QuorumDisk: conf.QuorumDisk{Interval: time.Second, Timeout: 4 * time.Second,
		TKOUp: 2, UpgradeWait: 2, MasterWait: 3, VoteTimeout: token, SyncTimeout: token, MinScore: 1}}
	if adjust != nil {
		adjust(&set.QuorumDisk)
	}
	all := Set(1<<n - 1)
	for _, id := range all.IDs() {
		set.NodeVotes[id] = 1
	}
	for _, set.Local = range all.IDs() {
		w.nodes = append(w.nodes, &node{Election: &Election{set: set}, frozen: set.Local != 2})
		w.restart(set.Local)
	}
	w.ring(all.IDs()...)
	w.run(token)
	for _, n := range w.nodes {
		n.frozen = false
	}
	w.run(token)
	for _, n := range w.nodes {
		n.interrupted = false
	}
	return w
}

func (w *world) node(id cluster.NodeID) *node { return w.nodes[id-1] }

func (w *world) restart(id cluster.NodeID) {
	n := w.node(id)
	paired := n.Paired()
	n.Election, n.phase, n.due = NewElection(n.set, w.now, n.installed), 0, 0
	n.SetPaired(paired)
	n.SetGuard(guard)
	n.SetScore(w.now, passing)
}

func (w *world) ring(ids ...cluster.NodeID) {
	w.seq++
	for _, id := range ids {
		w.node(id).installed = Ring{Seq: w.seq, Members: SetOf(ids...)}
	}
}

func (w *world) step(n *node) {
	if n.ring != n.installed {
		n.SetRing(w.now, n.installed)
		n.due = 0
	}
	disk := cmp.Or(n.copied, &w.disk)
	n.guarded = n.GuardedUntil(w.now, n.guarded)
	verdict := n.Decide(w.now)
	if verdict != Undecided {
		n.cast, n.polled, n.polledRing = verdict == Vote, w.now, n.ring
		n.interrupted = n.interrupted || !n.cast
	}
	switch {
	case n.phase == 0 && (w.now >= n.due || verdict == Undecided):
		n.cycle, n.due, n.phase = Cycle{Start: w.now, Wrote: n.NextBlock()}, w.now+n.set.Interval, 1
		if n.set.Witness {
			n.Short = n.OfferShort(w.now, n.cycle.Wrote, n.ShortFacts)
		}
	case n.phase == 0, n.hung:
	case n.broken:
		n.phase = 0
	case n.phase == 1:
		if n.phase++; n.cycle.Wrote != nil {
			disk.Blocks[n.set.Local], disk.Corrupt[n.set.Local] = *n.cycle.Wrote, nil
		}
	case n.phase == 2:
		n.cycle.Read, n.phase = *disk, 3
	default:
		n.cycle.End, n.phase = w.now, 0
		w.evicted |= n.Complete(n.cycle)
		n.Short = n.RenewShort(n.cycle, n.Short)
		n.StillVoting(w.voters())
		w.checkEnded(n)
	}
}

// checkEnded fails if a node counts another as ended whose watchdog need not have acted yet.
func (w *world) checkEnded(n *node) {
	for _, id := range n.Ended().IDs() {
		if other := w.node(id); n.lastRead < max(other.guarded, other.inRing)+guard.DeviceTimeout && n.ring == n.installed {
			w.t.Fatalf("at %v, node %d counts node %d as ended too early", w.now, n.set.Local, id)
		}
	}
}

func (w *world) voters() (s Set) {
	for _, n := range w.nodes {
		if n.cast && n.polledRing == n.installed && w.now-n.polled <= n.set.VoteTimeout {
			s |= SetOf(n.set.Local)
		}
	}
	return s
}

// run advances time, and fails if two nodes vote while each is outside the other's ring.
func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end; w.now += tick {
		for _, n := range w.nodes {
			if n.installed.Members == n.nodes && w.node(1).installed == w.node(2).installed {
				n.inRing = w.now + guard.RingLease
			}
			if !n.frozen {
				w.step(n)
			}
		}
		voters := w.voters()
		for _, a := range w.nodes {
			for _, b := range (voters &^ a.installed.Members).IDs() {
				if voters.Has(a.set.Local) && !w.node(b).installed.Members.Has(a.set.Local) {
					w.t.Fatalf("at %v, nodes %d and %d vote in different partitions", w.now, a.set.Local, b)
				}
			}
		}
	}
}

func TestSplit(t *testing.T) {
	masterWins := func(q *conf.QuorumDisk) { q.MasterWins = true }
	score := func(s Score) func(*world) { return func(w *world) { w.node(2).SetScore(w.now, s) } }
	for _, c := range []struct {
		name   string
		nodes  int
		adjust func(*conf.QuorumDisk)
		fault  func(*world) // one token before node 2, the master, is split off
		voters Set
		reason string
	}{
		{"equal sides", 2, nil, nil, SetOf(2), "has the master"},
		{"larger side", 3, nil, nil, SetOf(1, 3), "has more node votes"},
		{"master_wins", 3, masterWins, nil, SetOf(2), "has the master"},
		{"low score", 2, nil, score(Score{Known: true}), SetOf(1), "node 2 fails the heuristics"},
		{"heuristic not down yet", 2, nil, score(Score{Known: true, Points: 1}), SetOf(1), "heuristics"},
		{"master frozen", 2, nil, func(w *world) { w.node(2).frozen = true }, SetOf(1), "node 2 has no disk heartbeat"},
		{"master's I/O hangs", 2, nil, func(w *world) { w.node(2).hung = true }, SetOf(1), "node 2 has no disk heartbeat"},
		{"larger side without the disk", 3, nil, func(w *world) { w.node(1).broken, w.node(3).broken = true, true }, SetOf(2), "node 3 has no disk heartbeat"},
		{"no disk at all", 2, nil, func(w *world) { w.node(1).broken, w.node(2).hung = true, true }, 0, ""},
		{"torn last write", 2, nil, func(w *world) { w.node(2).frozen, w.disk.Corrupt[2] = true, errors.New("torn") }, SetOf(1), "no disk heartbeat"},
	} {
		for _, skew := range []time.Duration{-2 * time.Second, 0, 2 * time.Second} {
			t.Run(c.name+"/"+skew.String(), func(t *testing.T) {
				w := newWorld(t, c.nodes, c.adjust)
				if c.fault != nil {
					c.fault(w)
				}
				w.run(token)
				first, second := SetOf(2), w.node(1).nodes&^SetOf(2)
				if skew < 0 {
					first, second = second, first
				}
				w.ring(first.IDs()...)
				w.run(skew.Abs())
				w.ring(second.IDs()...)
				w.run(3 * token)
				if w.voters() != c.voters {
					t.Fatalf("nodes %v vote; want %v", w.voters().IDs(), c.voters.IDs())
				}
				for _, id := range c.voters.IDs() {
					if n := w.node(id); n.interrupted || !n.decision.Won || !strings.Contains(n.decision.Reason, c.reason) {
						t.Errorf("node %d: interrupted %v, %+v; want %q", id, n.interrupted, n.decision, c.reason)
					}
				}
			})
		}
	}
}

func TestDeathCostsOneCycle(t *testing.T) {
	for _, timeout := range []time.Duration{4 * time.Second, time.Minute} {
		for phase := time.Duration(0); phase < time.Second; phase += tick {
			w := newWorld(t, 3, func(q *conf.QuorumDisk) { q.Timeout = timeout })
			left := SetOf(1, 2, 3)
			for _, master := range []cluster.NodeID{2, 1} {
				w.run(token + phase)
				w.node(master).frozen, left = true, left&^SetOf(master)
				w.run(token)
				w.ring(left.IDs()...)
				w.run(time.Second)
				if w.voters() != left || w.node(3).interrupted {
					t.Fatalf("timeout %v, phase %v: nodes %v vote one interval after node %d was removed", timeout, phase, w.voters().IDs(), master)
				}
			}
		}
	}
}

func TestLoneSurvivor(t *testing.T) {
	for name, event := range map[string]func(*world){
		"restart":         func(w *world) { w.restart(2) },
		"short I/O stall": func(w *world) { w.node(2).hung = true; w.run(token - 2*time.Second); w.node(2).hung = false },
		"a larger partition boots": func(w *world) {
			w.ring(1, 3)
			w.restart(1)
			w.restart(3)
			w.node(1).frozen, w.node(3).frozen = false, false
		},
	} {
		w := newWorld(t, 3, nil)
		w.node(1).frozen, w.node(3).frozen = true, true
		w.ring(2)
		w.run(2 * token)
		event(w)
		w.run(3 * token)
		if w.voters() != SetOf(2) || w.node(2).interrupted {
			t.Errorf("%s: nodes %v vote, interrupted %v; want node 2 throughout", name, w.voters().IDs(), w.node(2).interrupted)
		}
	}
}

func TestNoNewVoteInAnOutdatedRing(t *testing.T) {
	w := newWorld(t, 2, nil)
	w.node(2).frozen = true
	w.run(token)
	w.ring(1)
	w.run(token)
	w.node(2).frozen = false
	if w.run(token); w.voters() != SetOf(1) {
		t.Errorf("nodes %v vote; want node 1", w.voters().IDs())
	}
}

// The lease outlasts this freeze, but votequorum's timeout does not.
func TestThawedMasterVotesOnlyIfNobodyHasLeft(t *testing.T) {
	for _, left := range []bool{false, true} {
		w := newWorld(t, 2, defaultTimings(t))
		master := w.node(2)
		master.frozen = true
		if w.run(token); left {
			w.ring(1)
		}
		w.run(token / 2)
		master.frozen, master.cast = false, false
		for range 2 * token / tick {
			if w.run(tick); left && master.cast {
				t.Fatal("the master votes in a ring that the other node has left")
			}
		}
		if !left && (!master.cast || master.interrupted) {
			t.Errorf("the master votes: %v; it has refused the vote meanwhile: %v", master.cast, master.interrupted)
		}
		if left && !w.node(1).master {
			t.Error("the other node is not the master")
		}
	}
}

func TestEviction(t *testing.T) {
	for _, c := range []struct {
		allowKill     bool
		hung, evicted Set
	}{{false, SetOf(1), 0}, {true, SetOf(1), SetOf(1)}, {true, SetOf(2), SetOf(2)}, {true, SetOf(1, 2), 0}} {
		w := newWorld(t, 2, func(q *conf.QuorumDisk) { q.AllowKill = c.allowKill })
		w.node(1).hung, w.node(2).hung = c.hung.Has(1), c.hung.Has(2)
		w.run(8 * time.Second)
		w.node(1).hung, w.node(2).hung = false, false
		w.run(token)
		if w.evicted != c.evicted {
			t.Errorf("%+v: evicted %v", c, w.evicted.IDs())
		}
	}
}

func TestEpochBelongsToOneCluster(t *testing.T) {
	w := newWorld(t, 2, nil)
	w.disk.Blocks[9].Extension = Extension{Cluster: 1, Epoch: 99}
	w.node(1).RaiseEpochStamp(cluster.EpochStamp{Epoch: 7})
	w.run(token)
	w.restart(1)
	w.restart(2)
	w.disk.Corrupt[1] = errors.New("torn")
	w.run(token)
	if a, b := w.node(1).EpochStamp().Epoch, w.disk.Blocks[2].Epoch; a != 7 || b != 7 {
		t.Errorf("epochs %d and %d; want 7", a, b)
	}
	if log := strings.Join(w.node(2).TakeLog(), "\n"); strings.Count(log, "node 1 is corrupt") != 1 {
		t.Errorf("log:\n%s", log)
	}
}

func TestStatusFile(t *testing.T) {
	const want = "Time Stamp: Sat Nov 28 07:38:47 2026\nNode ID: 1\nScore: 1/1 (Minimum required = 1)\nCurrent state: Running\n" +
		"Initializing Set: { }\nVisible Set: { 1 2 }\nMaster Node ID: 2\nQuorate Set: { 1 2 }\n\n"
	if got := newWorld(t, 2, nil).node(1).StatusFile(time.Date(2026, 11, 28, 7, 38, 47, 0, time.UTC)); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

// After the faults end, exactly one of two partitions must get the votes.
func TestNeverTwoPartitions(t *testing.T) {
	for i := range prereq.ByTier[uint64](60, 2000) {
		seed := 1000 + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, lease := rand.New(rand.NewPCG(seed, 0)), time.Duration(1+seed%3)*token
			w := newWorld(t, 2+rng.IntN(3), func(q *conf.QuorumDisk) { q.MasterWins, q.Lease = seed%2 == 0, lease })
			all := w.node(1).nodes
			for range 80 {
				n, on := w.nodes[rng.IntN(len(w.nodes))], rng.IntN(3) == 0
				switch id := n.set.Local; rng.IntN(9) {
				case 0:
					n.frozen = on
				case 1:
					n.hung = on
				case 2:
					n.broken = on
				case 3:
					w.restart(id)
				case 4:
					n.SetScore(w.now, []Score{passing, passing, {Known: true}, {Known: true, Points: 1}}[rng.IntN(4)])
				case 5:
					w.disk.Corrupt[id] = errors.New("torn")
				default:
					w.ring((Set(rng.Uint32())&all | SetOf(id)).IDs()...)
				}
				w.run([]time.Duration{0, tick, 3 * tick, time.Second, 7 * time.Second}[rng.IntN(5)])
			}
			for _, n := range w.nodes {
				n.frozen, n.hung, n.broken = false, false, false
				n.SetScore(w.now, passing)
			}
			rest := all &^ SetOf(1)
			w.ring(1)
			w.ring(rest.IDs()...)
			w.run(lease + 2*token)
			if v := w.voters(); v != SetOf(1) && v != rest {
				t.Errorf("nodes %v vote in the end", v.IDs())
			}
		})
	}
}

// defaultTimings applies the timings of a <quorumd> without attributes.
func defaultTimings(t *testing.T) func(*conf.QuorumDisk) {
	d, err := conf.Parse("c", []byte(`<cluster name="c" config_version="1"><quorumd label="q"/>
<clusternodes><clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/></clusternodes></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := d.Config()
	return func(q *conf.QuorumDisk) { q.VoteTimeout, q.Lease = c.QuorumDisk.VoteTimeout, c.QuorumDisk.Lease }
}

// A node that boots behind a broken link must not take the votes while a lone node's lease lasts. A block that
// release 0.4 has left does not shorten the lease.
func TestLeaseOfALoneNode(t *testing.T) {
	for _, format := range []uint16{2, extensionFormat} {
		w := newWorld(t, 2, defaultTimings(t))
		lone, booting := w.node(1), w.node(2)
		booting.frozen, w.disk.Blocks[2].Format = true, format
		w.run(token)
		w.ring(1)
		w.run(token)
		lone.hung, booting.frozen = true, false
		w.ring(2)
		w.restart(2)
		if w.run(30 * time.Second); lone.interrupted {
			t.Errorf("format %d: the lone node has lost the votes", format)
		}
		if w.run(3 * token); w.voters() != SetOf(2) {
			t.Errorf("format %d: nodes %v vote in the end", format, w.voters().IDs())
		}
	}
}

// By default, a path failover costs the survivor no vote, whenever its peer dies.
func TestPathFailover(t *testing.T) {
	const stall = 30 * time.Second
	for _, broken := range []bool{false, true} {
		for _, death := range []time.Duration{0, token, stall - tick} {
			w := newWorld(t, 2, defaultTimings(t))
			survivor := w.node(1)
			survivor.hung, survivor.broken = !broken, broken
			w.run(death)
			w.node(2).frozen = true
			w.ring(1)
			w.run(stall - death)
			if w.voters().Has(1) {
				t.Errorf("errors %v, death at %v: node 1 votes before the disk has answered", broken, death)
			}
			survivor.hung, survivor.broken = false, false
			if w.run(token); survivor.interrupted || !w.voters().Has(1) {
				t.Errorf("errors %v, death at %v: interrupted %v, voters %v", broken, death, survivor.interrupted, w.voters().IDs())
			}
		}
	}
	w := newWorld(t, 3, defaultTimings(t))
	w.node(1).hung, w.node(3).frozen = true, true
	w.ring(1, 2)
	if w.run(token); !w.node(1).interrupted {
		t.Error("a ring that has quorum without the disk waits for it")
	}
}

// A node that thaws after its peer has run alone must lose quorum, so that cmand compares the epochs. That also
// holds if its qdiskd had not yet read the disk.
func TestMissedEpoch(t *testing.T) {
	for name, restarted := range map[string]bool{"later read": false, "first read": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 2, func(q *conf.QuorumDisk) { q.VoteTimeout = 6 * token })
			if restarted {
				w.restart(1)
			}
			n := w.node(1)
			n.RaiseEpochStamp(cluster.EpochStamp{Epoch: 4})
			n.SetQuorateIn(n.ring.Seq)
			n.frozen = true
			w.run(token)
			w.ring(2)
			w.run(token)
			w.node(2).RaiseEpochStamp(cluster.EpochStamp{Epoch: 5})
			w.node(2).SetScore(w.now, Score{Known: true}) // withdraws, like a shutdown
			w.run(2 * time.Second)
			w.node(2).frozen, n.frozen = true, false
			w.run(2 * time.Second)
			w.ring(1)
			if w.run(token / 2); w.voters().Has(1) || !n.interrupted {
				t.Errorf("node 1 kept the votes: %q", n.problem())
			}
			n.SetQuorateIn(0)
			if w.run(token); !w.voters().Has(1) {
				t.Errorf("node 1 cannot read the epoch as a voter: %q", n.problem())
			}
		})
	}
}

// However late corosync installs the ring of a lost split, cmand sees that ring without the vote.
func TestDefeatReachesCmand(t *testing.T) {
	for name, keepsQuorum := range map[string]bool{"quorum is lost": false, "quorum needs no disk": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 2, nil)
			n := w.node(1)
			n.SetQuorateIn(n.ring.Seq)
			n.Withdraw("the lease has expired")
			w.node(2).frozen = true
			w.ring(1)
			if w.run(20 * token); w.voters().Has(1) || !strings.Contains(n.problem(), "cmand has not seen") {
				t.Errorf("before cmand has seen the split, nodes %v vote: %q", w.voters().IDs(), n.problem())
			}
			if n.SetQuorateIn(0); keepsQuorum {
				n.SetQuorateIn(n.ring.Seq)
			}
			if w.run(token); !w.voters().Has(1) {
				t.Errorf("node 1 does not vote again: %q", n.problem())
			}
		})
	}
}

// A node reads a newer epoch only when its peer has already joined its ring again. Then the peer fails.
func TestEpochFromAnUnfinishedRing(t *testing.T) {
	for name, finished := range map[string]bool{"cmand has seen the ring": true, "corosync was still forming it": false} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 2, nil)
			n := w.node(1)
			n.SetQuorateIn(n.ring.Seq)
			w.ring(1, 2)
			w.node(2).RaiseEpochStamp(cluster.EpochStamp{Epoch: 8})
			if w.run(3 * time.Second); finished {
				n.SetQuorateIn(n.ring.Seq)
			}
			w.node(2).frozen = true
			w.run(token)
			w.ring(1)
			if w.run(token / 2); n.interrupted == finished {
				t.Errorf("node 1 has lost the votes: %t, want %t: %q", n.interrupted, !finished, n.problem())
			}
			n.SetQuorateIn(0)
			if w.run(2 * token); !w.voters().Has(1) {
				t.Errorf("node 1 does not vote in the end: %q", n.problem())
			}
		})
	}
}

// A node that waits for newer state gives the votes back when the current node's disk returns.
func TestOutdatedNodeYields(t *testing.T) {
	w := newWorld(t, 2, nil)
	w.ring(1)
	w.ring(2)
	w.run(token)
	w.node(2).hung = true
	w.run(4 * token)
	if w.node(1).Outdated(w.now); w.voters() != SetOf(1) || !w.node(1).holding {
		t.Fatalf("during the stall, nodes %v vote", w.voters().IDs())
	}
	w.node(2).hung = false
	w.run(token)
	w.node(1).Outdated(w.now)
	if w.run(3 * token); w.voters() != SetOf(2) {
		t.Errorf("after the stall, nodes %v vote", w.voters().IDs())
	}
}
