package lab

import (
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestWitnessDisprovesOverrides has an administrator claim that a node is off while only its cluster link is.
func TestWitnessDisprovesOverrides(t *testing.T) {
	prereq.Long(t)
	const refusal = "still writes to the witness; repair the cluster network"
	p := witnessPairIn(t, rack(t, 2, programs(t)...), "vm1", "vm2")
	p.form(t)
	winner := p.awaitWhole(t)
	loser := p.other(winner)
	p.place(t, winner, p.guests[0])
	p.place(t, loser, p.guests[1])
	setBMCs(t, false, p.Hosts...)
	split := func(t *testing.T) {
		p.partition(t)
		p.await(t, winner, "waits to fence", func(st pairStatus) bool { return st.Quorate && len(st.Fencing) > 0 })
		awaitMatch(t, loser, "Inquorate", "clustat")
	}
	acknowledge := "echo absolutely | fence_ack_manual " + loser.ClusterName()
	p.step(t, "the peer runs", func(t *testing.T) {
		split(t)
		wantFailure(t, winner, acknowledge, refusal)
		wantFailure(t, loser, "cman_tool expected -e 1", refusal)
		wantFailure(t, loser, "cman_tool votes -v 2", refusal)
		p.guests[1].continues(t, time.Now(), loser)
	})
	p.step(t, "the peer was just switched off", func(t *testing.T) {
		must(t, loser.PowerOff())
		shell(t, winner, acknowledge)
		p.awaitGuests(t, winner, p.guests...)
	})
	p.step(t, "the witness is unreadable", func(t *testing.T) {
		for _, w := range p.guests {
			run(t, winner, "clusvcadm", "-d", "vm:"+w.name)
		}
		must(t, loser.PowerOn(t.Context()))
		allSucceed(t, winner.Undeafen(t.Context()), loser.Undeafen(t.Context()))
		p.bringUp(t, loser)
		p.awaitWhole(t)
		split(t)
		p.share.set(t, storageFailing, loser)
		wantFailure(t, loser, "cman_tool expected -e 1", "the witness is slow or has just failed")
		awaitScript(t, loser, "cman_tool expected -e 1")
	})
}

// TestProvenBMCDisprovesAnAcknowledgement has an administrator confirm that a host is off while its guest writes.
func TestProvenBMCDisprovesAnAcknowledgement(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1")
	guest, victim := p.guests[0], p.Hosts[2]
	p.form(t, `<device name="bmc3"`, `<device name="bmc3" delay="600"`, `outage_timeout="180"`, `outage_timeout="900"`)
	p.place(t, victim, guest)
	run(t, p.host1, "fence_check", "--all")
	awaitCheck(t, p.host1, allProven)
	must(t, victim.Cut(t.Context(), Cluster))
	awaitCheck(t, p.host1, victim.Name)
	awaitMatch(t, p.host1, victim.ClusterName()+".*Offline", "clustat")

	acknowledge := "echo absolutely | fence_ack_manual " + victim.ClusterName()
	wantFailure(t, p.host1, acknowledge, "reports it on; switch that node off first")
	guest.continues(t, time.Now(), victim)
	p.wantCopies(t, guest.name, 1)
	p.awaitRestart(t, guest, func() {
		pullCord(t, victim)
		shell(t, p.host1, acknowledge)
	})
}

// TestMemberDisprovesTheGuardOverride has an administrator allow the start of a VM that runs on the other node.
func TestMemberDisprovesTheGuardOverride(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	guest := p.guests[0]
	p.form(t)
	p.place(t, p.host1, guest)
	const start = "cmand guard allow vm1 && cmand record show vm:vm1 current | virsh create /dev/stdin"
	refusal := "vm1 runs on " + p.host1.ClusterName()
	wantFailure(t, p.host2, start, refusal)
	p.stopCluster(t, p.host2)
	wantFailure(t, p.host2, start, refusal)
	guest.continues(t, time.Now(), p.host1)
	p.wantCopies(t, guest.name, 1)
	p.awaitRestart(t, guest, func() {
		must(t, p.host1.PowerOff())
		shell(t, p.host2, start)
	})
}
