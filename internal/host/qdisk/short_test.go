package qdisk

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

const shortToken = 3 * time.Second

// cabled is the part of a node that concerns the short lease.
type cabled struct {
	ShortFacts
	cable       cluster.Cable
	silentCmd   bool // cmand reports nothing
	oldWatchdog bool // it confirms no token
}

// cabledPair is a pair with a direct cable. Its token passes while `linked` is set and both nodes are in one ring.
type cabledPair struct {
	*world
	linked bool
}

func newCabledPair(t *testing.T) *cabledPair {
	w := &cabledPair{world: newPair(t), linked: true}
	for _, n := range w.nodes {
		n.set.SyncTimeout, n.set.VoteTimeout, n.set.Interval, n.set.Membership = shortToken, shortToken, shortToken/4, 8600*time.Millisecond
		n.set.Incarnation, n.set.PowerFenced = uint64(n.set.Local), true
		n.cabled = cabled{ShortFacts: ShortFacts{Hardware: true}, cable: cluster.Cable{Direct: true}}
	}
	w.pass(5 * time.Second)
	if s := w.status(1); !s.InForce || s.PowerOnly {
		t.Fatalf("a healthy pair has %+v", s)
	}
	return w
}

func (w *cabledPair) status(id cluster.NodeID) cluster.ShortLease {
	return w.node(id).ShortLease(time.Unix(0, 0))
}

// pass runs the pair, and fails if a node counts the other as ended while that one may still feed its device.
func (w *cabledPair) pass(d time.Duration) {
	w.t.Helper()
	for end := w.now + d; w.now < end; w.run(tick) {
		for _, n := range w.nodes {
			other := w.node(3 - n.set.Local)
			if w.linked && !other.frozen {
				n.cable.Heard = w.now
			}
			if n.frozen {
				continue
			}
			if w.linked && !other.frozen && !n.oldWatchdog && n.installed == other.installed && n.installed.Members == n.Election.nodes {
				n.Confirmed = w.now
			}
			if n.cable.AllLinks = w.now-n.cable.Heard < time.Second; !n.silentCmd {
				n.cable.Sampled = w.now
				n.Short = n.SetCable(w.now, n.cable, n.Short)
			}
			fed := other.Contact() + timing.ShortFeed(guard.DeviceTimeout)
			if n.ring == n.installed && n.ShortEnded() != 0 && (other.Contact() == 0 || n.lastRead < fed+timing.ResetTime(guard.DeviceTimeout)) {
				w.t.Fatalf("at %v, node %d counts its peer as ended, whose lease is %+v", w.now, n.set.Local, other.Short)
			}
		}
	}
}

// part takes the cluster links, and lets corosync notice that.
func (w *cabledPair) part() {
	w.linked = false
	w.pass(shortToken * 6 / 5)
	w.split()
}

func TestShortLeaseEndsALostNode(t *testing.T) {
	for _, device := range []string{"hardware", "softdog", "virtual"} {
		hardware := device == "hardware"
		w := newCabledPair(t)
		w.node(2).Hardware, w.node(2).set.Virtual = device != "softdog", device == "virtual"
		w.pass(2 * time.Second)
		if got := w.status(1).PowerOnly; got == hardware {
			t.Errorf("%s: PowerOnly is %v", device, got)
		}
		lost := w.now
		w.node(2).hung = true
		w.part()
		if w.pass(lost + timing.ShortLease - time.Second - w.now); w.status(1).Peer.Lapsed || w.node(2).Lapsed(w.now) {
			t.Error("the lease lapses early")
		}
		if w.pass(3 * time.Second); !w.status(1).Peer.Lapsed || !w.node(2).Lapsed(w.now) {
			t.Errorf("the lease does not lapse: %+v", w.status(1))
		}
		w.pass(lost + timing.ShortEnded(guard.DeviceTimeout) + 2*time.Second - w.now)
		if ended := w.node(1).ShortEnded() != 0; ended != hardware {
			t.Errorf("%s: ended: %v", device, ended)
		}
		if w.pass(time.Minute); w.node(1).ShortEnded() != 0 == (device == "virtual") {
			t.Errorf("%s: a minute later, ended: %v", device, w.node(1).ShortEnded())
		}
	}
}

func TestEitherPathWithdrawsTheShortLease(t *testing.T) {
	for name, lose := range map[string]func(*cabledPair){
		"the token":            func(w *cabledPair) { w.part(); w.pass(time.Second); w.node(2).hung = true },
		"a witness that hangs": func(w *cabledPair) { w.node(2).hung = true; w.pass(10 * time.Second); w.part() },
		"a witness that fails": func(w *cabledPair) { w.node(2).broken = true; w.pass(12 * time.Second); w.part() },
	} {
		w := newCabledPair(t)
		lose(w)
		if w.pass(time.Minute); w.node(2).Contact() != 0 || w.status(1).Peer != (cluster.LostLease{}) {
			t.Errorf("after the loss of %s, the lease is %+v, and the peer sees %+v", name, w.node(2).Short, w.status(1).Peer)
		}
	}
}

// The token renews the lease after the last heartbeat.
func TestShortLeaseCountsFromTheLaterPath(t *testing.T) {
	for _, silentCmand := range []bool{false, true} {
		w := newCabledPair(t)
		w.node(2).hung, w.node(1).silentCmd = true, silentCmand
		w.pass(1500 * time.Millisecond)
		w.part()
		if w.pass(time.Minute); w.node(1).peerContact(2) < w.node(2).Contact() {
			t.Errorf("node 1 counts from %v, and node 2 from %v", w.node(1).peerContact(2), w.node(2).Contact())
		}
	}
}

func TestLapsedShortLeaseStaysLapsed(t *testing.T) {
	w := newCabledPair(t)
	w.node(2).hung = true
	w.part()
	w.pass(timing.ShortLease)
	w.node(2).hung = false
	if w.pass(5 * time.Second); !w.node(2).Lapsed(w.now) {
		t.Error("a late heartbeat ends the lapse, although the peer has the witness")
	}
	w.node(1).frozen = true
	if w.pass(2 * loneLease); w.voters() != SetOf(2) || w.node(2).Contact() != 0 {
		t.Errorf("voters %v, and the lease is %+v; want node 2 to be free", w.voters().IDs(), w.node(2).Short)
	}
}

// A heartbeat on a copy reaches no peer.
func TestCopyOfTheWitnessWithdrawsNoShortLease(t *testing.T) {
	w := newCabledPair(t)
	copied := w.disk
	copied.Identity = "copy"
	w.node(2).copied = &copied
	w.part()
	if w.pass(time.Minute); w.node(1).ShortEnded() == 0 {
		t.Error("the lease does not end")
	}
}

// A new process cannot tell how old the last block is.
func TestShortLeaseNeedsAKnownAge(t *testing.T) {
	w := newCabledPair(t)
	w.node(2).hung = true
	n := w.node(1)
	w.restart(1)
	w.pass(time.Second)
	w.part()
	if w.pass(time.Minute); w.status(1).Lost != nil || !n.holdsAlone() {
		t.Errorf("node 1 relies on %+v, and holds the witness: %v", w.status(1).Lost, n.holdsAlone())
	}
}

// Release 0.12 would wait only 12.5 s.
func TestNoShortLeaseBesideAnEarlierRelease(t *testing.T) {
	w := newCabledPair(t)
	w.node(2).hung, w.disk.Blocks[2].Format = true, termsFormat
	w.disk.Blocks[2].Beat++
	if w.pass(1600 * time.Millisecond); w.disk.Blocks[1].Offer != (Offer{}) || !strings.Contains(w.status(1).Problem, "earlier release") {
		t.Errorf("node 1 offers %+v, and reports %+v", w.disk.Blocks[1].Offer, w.status(1))
	}
}

// Node 1 restarts its cmand, and node 2 has seen the old one leave.
func TestLeavingPeerWithdrawsTheShortLease(t *testing.T) {
	w := newCabledPair(t)
	w.node(2).hung, w.node(2).cable.PeerDown = true, true
	w.pass(time.Second)
	w.node(1).cable.Since = w.now
	w.part()
	if w.pass(time.Minute); w.node(2).Contact() != 0 || w.status(1).Peer != (cluster.LostLease{}) {
		t.Errorf("the lease is %+v, and the peer sees %+v", w.node(2).Short, w.status(1).Peer)
	}
}

func TestShortLeaseSaysWhyItIsNotInForce(t *testing.T) {
	for want, change := range map[string]func(*cabledPair, *node){
		"too few other nodes":        func(w *cabledPair, _ *node) { w.part() },
		"cmand does not report":      func(_ *cabledPair, n *node) { n.silentCmd = true },
		"link is down":               func(w *cabledPair, _ *node) { w.linked = false },
		"no direct cable":            func(_ *cabledPair, n *node) { n.cable.Direct = false },
		"may block":                  func(_ *cabledPair, n *node) { n.Storage = Untested },
		"has been slow":              func(w *cabledPair, n *node) { n.hung = true; w.pass(3 * time.Second); n.hung = false },
		"does not write":             func(w *cabledPair, _ *node) { w.node(2).hung = true },
		"token timeout exceeds":      func(_ *cabledPair, n *node) { n.set.SyncTimeout = timing.ShortOutage + time.Second },
		"maintenance mode":           func(_ *cabledPair, n *node) { n.SetGuard(Guard{}) },
		"a virtual machine without":  func(_ *cabledPair, n *node) { n.set.Virtual, n.set.PowerFenced = true, false },
		"does not confirm the token": func(_ *cabledPair, n *node) { n.oldWatchdog = true },
		"not offered by node 2":      func(w *cabledPair, _ *node) { w.node(2).cable.Direct = false },
	} {
		w := newCabledPair(t)
		change(w, w.node(1))
		if w.pass(5 * time.Second); w.status(1).InForce || !strings.Contains(w.status(1).Problem, want) {
			t.Errorf("%+v; want the problem %q", w.status(1), want)
		}
		if bound := w.node(1).Contact() != 0; bound != (want == "not offered by node 2") {
			t.Errorf("%s: bound: %v", want, bound)
		}
	}
}

// TestRandomShortLeases relies on the check in cabledPair.pass.
func TestRandomShortLeases(t *testing.T) {
	ends := 0
	for seed := range prereq.ByTier[uint64](200, 20_000) {
		r, w := rand.New(rand.NewPCG(seed, 145)), newCabledPair(t)
		for range 6 {
			switch n := w.node(cluster.NodeID(1 + r.IntN(2))); r.IntN(6) {
			case 0, 1:
				n.hung = !n.hung
			case 2:
				n.broken = !n.broken
			case 3:
				n.silentCmd = !n.silentCmd
			default:
				if w.linked {
					w.part()
				} else {
					w.linked = true
					w.ring(1, 2)
				}
			}
			w.pass(time.Duration(r.Int64N(int64([]time.Duration{time.Second, 10 * time.Second, 40 * time.Second}[r.IntN(3)]))))
			if w.node(1).ShortEnded()|w.node(2).ShortEnded() != 0 {
				ends++
			}
		}
	}
	if ends == 0 {
		t.Error("no lease has ended a node")
	}
}

// corosync passes no token before qdiskd has answered.
func TestReunitedPairAwaitsNoVerdict(t *testing.T) {
	w := newCabledPair(t)
	w.node(2).hung = true
	w.part()
	w.pass(6 * time.Second)
	w.ring(1, 2)
	if w.pass(tick); w.node(2).polledRing != w.node(2).installed {
		t.Error("node 2 delays the ring that would renew its lease")
	}
}
