package lab

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

// keepsQuorum returns a check that the hosts have not lost quorum since this call.
func keepsQuorum(t *testing.T, hosts ...*Host) func() {
	losses := func() (n int) {
		for _, h := range hosts {
			n += strings.Count(strings.ToLower(run(t, h, "cat", "/var/log/cmand.log")), "quorum dissolved")
		}
		return n
	}
	before := losses()
	return func() {
		t.Helper()
		if n := losses() - before; n != 0 {
			t.Errorf("quorum was lost %d times", n)
		}
	}
}

// TestWitnessStalls hangs the witness together with the guests' images.
func TestWitnessStalls(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1", "vm2")
	p.form(t)
	p.place(t, p.host1, p.guests[0])
	p.place(t, p.host2, p.guests[1])

	p.step(t, "both nodes run, and one reconnects later", func(t *testing.T) {
		defer p.notFenced(t, time.Now())
		defer p.spared(t, p.host1, p.guests[0])()
		defer p.spared(t, p.host2, p.guests[1])()
		p.share.set(t, storageHung, p.Hosts...)
		time.Sleep(90 * time.Second)
		p.share.set(t, storageOK, p.host1)
		time.Sleep(10 * time.Second)
		p.share.set(t, storageOK, p.host2)
		p.awaitWhole(t)
	})
	p.step(t, "the peer was shut down", func(t *testing.T) {
		p.shutDown(t, p.host2)
		p.awaitGuests(t, p.host1, p.guests...)
		defer p.spared(t, p.host1, p.guests...)()
		defer keepsQuorum(t, p.host1)()
		p.share.set(t, storageHung, p.host1)
		time.Sleep(p.conf.QuorumDisk.LoneLease + 30*time.Second)
		p.share.set(t, storageOK, p.host1)
	})
}

// TestSlowWitness pulls a cord while each write to the witness takes 10 s, as on a busy backup server.
func TestSlowWitness(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1", "vm2")
	p.form(t, `outage_timeout="180"`, `outage_timeout="40"`)
	p.place(t, p.host1, p.guests[0])
	p.place(t, p.host2, p.guests[1])
	defer p.spared(t, p.host1, p.guests[0])()
	defer keepsQuorum(t, p.host1)()
	before := p.boots(t)

	p.share.set(t, witnessSlow, p.Hosts...)
	for _, h := range p.Hosts {
		p.await(t, h, "has a slow witness", func(pairStatus) bool {
			return logged(t, h, "cluster/qdiskd.log", "seconds to complete (10.") >= 2
		})
	}
	pulled := pullCord(t, p.host2)
	awaitMatch(t, p.host1, `(?s)Status: Quorate.*Offline`, "clustat")
	if out := run(t, p.host1, "clusvcadm", "-Z", "vm:vm1"); !strings.Contains(out, "Success") {
		t.Errorf("the survivor does not confirm a change: %s", out)
	}
	run(t, p.host1, "clusvcadm", "-U", "vm:vm1")
	measured(t, "failure to first write", pulled, p.awaitGuests(t, p.host1, p.guests[1]))
	if after := p.boots(t); after[0] != before[0] || after[1] != before[1]+1 {
		t.Errorf("the guests have booted %v times, and %v before; want one restart of vm2", after, before)
	}
}

// restartDaemons restarts each process that has a part in the leases, and then waits until unrenewed leases
// would have ended the guests.
func (p *witnessPair) restartDaemons(t *testing.T, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		ready := func() {
			t.Helper()
			p.await(t, h, "votes and knows its services", func(st pairStatus) bool { return st.Quorate && st.Device.Voting && len(st.Services) > 0 })
		}
		p.endUnit(t, h)
		p.startUnit(t, h)
		ready()
		for _, name := range []string{"cmand", "qdiskd", "cmand-watchdog"} {
			old := h.Processes(Named(name))
			if h.Signal(syscall.SIGKILL, Named(name)) == 0 {
				t.Fatalf("%s does not run on %s", name, h.Name)
			}
			if name == "cmand" {
				p.startUnit(t, h)
			}
			eventually(t, time.Minute, name+" is restarted", func() string {
				if now := h.Processes(Named(name)); len(now) == 0 || slices.Equal(now, old) {
					return "it does not run"
				}
				return ""
			})
			ready()
		}
	}
	time.Sleep(timing.Ended(p.conf.QuorumDisk.Lease, p.conf.WatchdogTimeout))
}

// TestWitnessRestarts uses maintenance mode and restarts the daemons, with both nodes and with one.
func TestWitnessRestarts(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1", "vm2")
	p.form(t, noOutageTimeout...) // so that only the leases keep the guests
	p.place(t, p.host1, p.guests[0])
	p.place(t, p.host2, p.guests[1])
	p.step(t, "pair", func(t *testing.T) {
		defer p.notFenced(t, time.Now())
		defer p.spared(t, p.host1, p.guests[0])()
		defer p.spared(t, p.host2, p.guests[1])()
		// In maintenance mode, each node outlives both leases without its peer and the witness.
		run(t, p.host1, "clusvcadm", "--maintenance", "on")
		p.share.set(t, storageHung, p.Hosts...)
		must(t, p.host1.Cut(t.Context(), Cluster))
		time.Sleep(timing.Ended(p.conf.QuorumDisk.Lease, p.conf.WatchdogTimeout) + p.conf.WatchdogTimeout)
		p.share.set(t, storageOK, p.Hosts...)
		must(t, p.host1.Mend(t.Context(), Cluster))
		p.awaitWhole(t)
		p.awaitGuests(t, p.host1, p.guests[0])
		run(t, p.host1, "clusvcadm", "--maintenance", "off")
		p.restartDaemons(t, p.Hosts...)
	})
	p.step(t, "the restarted watchdog still enforces the leases", func(t *testing.T) {
		defer p.spared(t, p.host1, p.guests[0])()
		pullCord(t, p.host2)
		p.awaitGuests(t, p.host1, p.guests...)
		if n := witnessed(t, p.host1); n != 1 {
			t.Errorf("the witness has ended %d fence operations; want 1", n)
		}
	})
	p.step(t, "lone node", func(t *testing.T) {
		defer p.spared(t, p.host1, p.guests...)()
		if out := try(t, p.host1, "clusvcadm", "--maintenance", "on"); out.Exit == 0 || !strings.Contains(out.Stderr+out.Stdout, "must join first") {
			t.Errorf("maintenance mode without the peer was not refused: %+v", out)
		}
		p.restartDaemons(t, p.host1)
	})
}
