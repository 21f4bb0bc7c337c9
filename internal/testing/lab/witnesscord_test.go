package lab

import (
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestWitness recovers the guest of a node whose BMC does not answer.
func TestWitness(t *testing.T) {
	p := newWitnessPair(t, "vm1")
	p.form(t, `outage_timeout="180"`, `inquorate_timeout="600"`) // so that only the leases can end a guest in time
	guest := p.guests[0]
	recovered := func(t *testing.T, on *Host, failed time.Time) {
		first := guest.awaitWrite(t, witnessDeadline, failed, on).at
		measured(t, "failure to first write", failed, first)
		if least := p.conf.QuorumDisk.Lease + p.conf.WatchdogTimeout - p.conf.Totem.Token; first.Sub(failed) < least {
			t.Errorf("the guest was recovered after %v; want at least %v", first.Sub(failed), least)
		}
		if n := witnessed(t, on); n != 1 {
			t.Errorf("the witness has ended %d fence operations; want 1", n)
		}
	}
	p.step(t, "pulled cord", func(t *testing.T) {
		p.place(t, p.host1, guest)
		recovered(t, p.host2, pullCord(t, p.host1))
	})
	if !prereq.InLongTier() {
		return
	}
	p.step(t, "an isolated node kills its guest without cmand", func(t *testing.T) {
		setBMCs(t, true, p.host1)
		p.bringUp(t, p.host1)
		p.awaitWhole(t)
		p.place(t, p.host2, guest)
		setBMCs(t, false, p.host2)
		isolated := p.share.set(t, storageHung, p.host2)
		p.host2.Signal(syscall.SIGSTOP, Named("cmand"))
		allSucceed(t, p.host2.Cut(t.Context(), Cluster), p.host2.Cut(t.Context(), Public))
		p.awaitEnd(t, p.host2, guest)
		measured(t, "isolation to kill", isolated, time.Now())
		recovered(t, p.host1, isolated)
		if logged(t, p.host2, "cmand.log", "has lost both its peer and the witness") == 0 {
			t.Error("the log of host2 does not name the cause")
		}
	})
	p.step(t, "the isolated node returns", func(t *testing.T) {
		defer p.spared(t, p.host1, guest)()
		p.share.set(t, storageOK, p.host2)
		p.host2.Signal(syscall.SIGCONT, Named("cmand"))
		allSucceed(t, p.host2.Mend(t.Context(), Cluster), p.host2.Mend(t.Context(), Public))
		p.awaitWhole(t)
	})
}
