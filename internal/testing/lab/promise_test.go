package lab

import (
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestFrozenGuestOutlivesThePair stops a pair around a frozen guest. Its host has then no watchdog, so the peer must
// not take it for fenced.
func TestFrozenGuestOutlivesThePair(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	p.prepareSetup(t)
	p.form(t)
	p.place(t, p.host2, p.guests...)
	defer p.spared(t, p.host2, p.guests...)()
	shell(t, p.host1, "clusvcadm -Z vm:vm1; ccs --stopall")
	awaitMatch(t, p.host2, "^0\n", "pgrep", "-cx", "cmand|cmand-watchdog")
	setBMCs(t, false, p.host2)
	must(t, p.host2.Cut(t.Context(), Cluster))
	p.bringUp(t, p.host1)
	eventually(t, p.conf.FenceDaemon.PostJoinDelay+witnessDeadline, "host1 spares host2", func() string {
		if logged(t, p.host1, "cmand.log", "fence "+p.host2.ClusterName()+" success") > 0 {
			t.Fatal("host2 counts as fenced while its guest runs")
		}
		if time.Sleep(time.Second); logged(t, p.host1, "cmand.log", "may still run guests") == 0 {
			return "it has not decided"
		}
		return ""
	})
	must(t, p.host2.Mend(t.Context(), Cluster))
	p.bringUp(t, p.host2)
	p.awaitWhole(t)
	awaitScript(t, p.host1, "clusvcadm -U vm:vm1")
}

// TestWitnessDisprovesTheBMC isolates a node whose cmand hangs, and whose BMC only pretends to switch it off.
func TestWitnessDisprovesTheBMC(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	p.form(t, noOutageTimeout...) // otherwise the BMC of a node with a heartbeat is not used
	loser := p.awaitWhole(t)
	p.place(t, loser, p.guests...)
	loser.SetSwitch(Switch{Lies: true})
	must(t, loser.Cut(t.Context(), Cluster))
	loser.Signal(syscall.SIGSTOP, Named("cmand"))
	winner := p.peer(loser)
	awaitOutputWithin(t, witnessDeadline, winner, "still writes to the witness", "clustat", "--history")
	p.awaitGuests(t, winner, p.guests...)
}
