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
	winner, loser := p.host1, p.host2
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
		shell(t, loser, "cman_tool expected -e 1")
	})
}
