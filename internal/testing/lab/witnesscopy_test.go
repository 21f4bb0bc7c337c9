package lab

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

// TestWitnessCopies gives host2 a copy of the witness. With dead BMCs, two votes would let each node trust the
// other's watchdog.
func TestWitnessCopies(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1", "vm2")
	original := p.witness
	p.witness = "/root/witness"
	useOriginal := func(t *testing.T, h *Host) { run(t, h, "ln", "-sf", original, p.witness) }
	useCopy := func(t *testing.T, suffix string) {
		run(t, p.host2, "cp", original, original+suffix)
		run(t, p.host2, "ln", "-sf", original+suffix, p.witness)
	}
	checkWarns := func(t *testing.T) {
		for _, h := range p.Hosts {
			p.await(t, h, "has joined its peer", func(st pairStatus) bool { return st.Quorate && st.Members[0].Manager && st.Members[1].Manager })
		}
		time.Sleep(2 * p.conf.QuorumDisk.Timeout)
		for _, h := range p.Hosts {
			out := try(t, h, "clustat", "--check")
			if out.Exit == 0 || !strings.Contains(out.Stdout, "the witness") {
				t.Errorf("clustat --check on %s does not warn about the witness: %+v", h.Name, out)
			}
		}
	}
	// staysInquorate outlasts the time after which a node with the vote would have started its peer's guest.
	staysInquorate := func(t *testing.T, hosts ...*Host) {
		for _, h := range hosts {
			p.await(t, h, "has no quorum", func(st pairStatus) bool { return !st.Quorate })
		}
		end := time.Now().Add(p.conf.FenceDaemon.PostJoinDelay + timing.Ended(p.conf.QuorumDisk.Lease, p.conf.WatchdogTimeout))
		for ; time.Now().Before(end); time.Sleep(5 * time.Second) {
			for _, h := range hosts {
				if d := quorumDevice(t, h); d.Voting {
					t.Fatalf("the copy votes for %s", h.Name)
				}
			}
		}
	}

	p.step(t, "from the start", func(t *testing.T) {
		useOriginal(t, p.host1)
		useCopy(t, ".1")
		p.configure(t, shortJoin...)
		p.bringUp(t, p.Hosts...)
		p.place(t, p.host1, p.guests[0])
		p.place(t, p.host2, p.guests[1])
		checkWarns(t)
		setBMCs(t, false, p.Hosts...)
		must(t, p.host2.Cut(t.Context(), Cluster))
		staysInquorate(t, p.Hosts...)
	})
	p.step(t, "the nodes get the same witness", func(t *testing.T) {
		setBMCs(t, true, p.Hosts...)
		must(t, p.host2.PowerOff())
		allSucceed(t, p.host2.Mend(t.Context(), Cluster), p.host2.PowerOn(t.Context()))
		useOriginal(t, p.host2)
		p.bringUp(t, p.host2)
		p.awaitWhole(t)
		for _, w := range p.guests {
			w.awaitWrite(t, witnessDeadline, time.Now(), nil)
		}
		p.place(t, p.host1, p.guests...)
		if out := try(t, p.host1, "clustat", "--check"); strings.Contains(out.Stdout, "the witness") {
			t.Errorf("clustat --check still warns: %+v", out)
		}
	})
	p.step(t, "a paired node boots into a split with a copy", func(t *testing.T) {
		defer p.spared(t, p.host1, p.guests...)()
		useCopy(t, ".2") // it shows both nodes in one ring, so nothing in it holds host2 back
		setBMCs(t, false, p.Hosts...)
		allSucceed(t, p.host2.PowerOff(), p.host2.Cut(t.Context(), Cluster))
		p.bringUp(t, p.host2)
		staysInquorate(t, p.host2)
		must(t, p.host2.Mend(t.Context(), Cluster))
		checkWarns(t)
	})
}
