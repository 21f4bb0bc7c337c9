package lab

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// partition drops all packets between the nodes. Both keep their carrier.
func (p *witnessPair) partition(t *testing.T) {
	t.Helper()
	allSucceed(t, p.host1.Deafen(t.Context(), 100, p.host2), p.host2.Deafen(t.Context(), 100, p.host1))
}

// wins waits until a host has won a split for the given reason, has fenced its peer and runs all guests. It then
// repairs the network, and lets the peer return.
func (p *witnessPair) wins(t *testing.T, h *Host, why string, split func()) {
	t.Helper()
	before := quorumDevice(t, h).Decision
	began := time.Now()
	split()
	decision := p.await(t, h, "decides the split", func(st pairStatus) bool {
		now := st.Device.Decision
		return now != nil && (before == nil || now.Ring != before.Ring)
	}).Device.Decision
	if !decision.Won || !strings.Contains(decision.Reason, why) {
		t.Fatalf("the decision on %s is %+v; want a win because it %s", h.Name, decision, why)
	}
	p.awaitGuests(t, h, p.guests...)
	p.await(t, h, "has fenced its peer", func(st pairStatus) bool { return len(st.Fencing) == 0 })
	measured(t, "split to recovery", began, time.Now())
	if loser := p.peer(h); loser.On() && quorumDevice(t, loser).Voting {
		t.Errorf("%s has the vote too", loser.Name)
	}
	defer p.spared(t, h, p.guests...)()
	setBMCs(t, true, p.Hosts...)
	must(t, p.PowerOn(t.Context()))
	for _, h := range p.Hosts {
		allSucceed(t, h.Mend(t.Context(), Cluster), h.Undeafen(t.Context()))
	}
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
}

// blockPing makes a host drop all replies to its pings, until its next boot.
func blockPing(t *testing.T, h *Host) {
	t.Helper()
	run(t, h, "nft", "table inet ping { chain input { type filter hook input priority 0; icmp type echo-reply drop; }; }")
}

// TestWitnessSplits checks which node wins a split. No host has a gateway, so each pings only its peer's BMC.
func TestWitnessSplits(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1", "vm2", "vm3")
	p.form(t, noOutageTimeout...) // TestSwitchOutagesOfTwo has the loser that keeps its guests
	const moreGuests, network = "runs more services", "still has its network"
	partition := func(t *testing.T) func() { return func() { p.partition(t) } }

	p.step(t, "the switch of the cluster network and the BMCs fails", func(t *testing.T) {
		master := p.awaitWhole(t)
		winner := p.peer(master)
		p.place(t, master, p.guests[0])
		p.place(t, winner, p.guests[1:]...)
		defer p.spared(t, winner, p.guests[1:]...)()
		p.wins(t, winner, "", func() {
			setBMCs(t, false, p.Hosts...)
			allSucceed(t, master.Cut(t.Context(), Cluster), winner.Cut(t.Context(), Cluster))
		})
		if n := witnessed(t, winner); n != 1 {
			t.Errorf("the witness has ended %d fence operations; want 1", n)
		}
	})
	p.step(t, "the node with the guests beats a drained master", func(t *testing.T) {
		master := p.awaitWhole(t)
		run(t, master, "clusvcadm", "--drain", master.ClusterName())
		p.awaitGuests(t, p.peer(master), p.guests...)
		spared := p.spared(t, p.peer(master), p.guests...)
		p.wins(t, p.peer(master), "is not drained", partition(t))
		spared()
		run(t, master, "clusvcadm", "--undrain", master.ClusterName())
	})
	p.step(t, "the node with the guests beats an empty master, although it has begun to block ping", func(t *testing.T) {
		loaded := p.peer(p.awaitWhole(t))
		blockPing(t, loaded)
		blocked := time.Now()
		p.place(t, loaded, p.guests...)
		time.Sleep(time.Until(blocked.Add(10 * p.conf.Totem.Token)))
		defer p.spared(t, loaded, p.guests...)()
		p.wins(t, loaded, moreGuests, partition(t))
	})
	p.step(t, "the node with the guests loses without a carrier", func(t *testing.T) {
		loaded := p.awaitWhole(t)
		p.place(t, loaded, p.guests...)
		p.wins(t, p.peer(loaded), network, func() { must(t, loaded.Cut(t.Context(), Cluster)) })
	})
	p.step(t, "the node with the guests loses if its pings fail at the split", func(t *testing.T) {
		loaded := p.awaitWhole(t)
		p.place(t, loaded, p.guests...)
		p.wins(t, p.peer(loaded), network, func() {
			setBMCs(t, false, p.peer(loaded))
			p.partition(t)
		})
	})
}

// The loser of a split stops cmand while its guest runs. The winner relies on the loser's watchdog process.
func TestWitnessLoserLeaves(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	p.form(t, noOutageTimeout...) // so that cmand has no time to shut the guest down
	loser := p.awaitWhole(t)
	p.place(t, loser, p.guests...)
	p.wins(t, p.peer(loser), "", func() {
		setBMCs(t, false, p.Hosts...)
		must(t, loser.Cut(t.Context(), Cluster))
		loser.Signal(syscall.SIGKILL, Named("cmand")) // its successor does not stop the guest at once
		awaitOutputWithin(t, time.Minute, loser, "Activity blocked", "sh", "-c", "corosync-quorumtool; true")
		must(t, loser.Start(t.Context(), "cmand"))
		p.await(t, loser, "has no quorum", func(st pairStatus) bool { return !st.Quorate })
		loser.Signal(syscall.SIGTERM, Named("cmand"))
		awaitOutputWithin(t, 30*time.Second, loser, "the watchdog stays armed", "cat", "/var/log/cmand.log")
	})
	if boots := p.guests[0].checkHistory(t); boots != 2 {
		t.Errorf("the guest has booted %d times; want 2", boots)
	}
}
