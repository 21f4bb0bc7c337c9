package lab

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

// pastShortLease is an outage after which a short lease would have ended the guests, and the peer had restarted them.
var pastShortLease = timing.ShortEnded(timing.DeviceTimeout) + 10*time.Second

// awaitShortLease waits until both hosts report that the short lease is active, or that it is not.
func (p cablePair) awaitShortLease(t *testing.T, inForce bool) {
	t.Helper()
	for _, h := range p.Hosts {
		p.await(t, h, fmt.Sprint("has the short lease: ", inForce), func(st pairStatus) bool { return st.Device.ShortLease().InForce == inForce })
	}
}

// underLease is harmless for a fault that begins while the short lease is active.
func (p cablePair) underLease(t *testing.T, name string, fault func(*testing.T)) {
	p.harmless(t, name, func(t *testing.T) {
		p.awaitShortLease(t, true)
		fault(t)
	})
}

// wantShortFailover waits for the first write of vm2 on host1, which must not precede the end of the lease.
func (p cablePair) wantShortFailover(t *testing.T, failed time.Time) (first time.Time) {
	t.Helper()
	first = p.guests[1].awaitWrite(t, witnessDeadline, failed, p.host1).at
	measured(t, "failure to first write", failed, first)
	if took := first.Sub(failed); took < timing.ShortOutage || took > pastShortLease {
		t.Errorf("vm2 has restarted after %v; want between %v and %v", took, timing.ShortOutage, pastShortLease)
	}
	return first
}

// TestShortLease hangs a host whose BMC answers.
func TestShortLease(t *testing.T) {
	p := newCablePair(t)
	p.awaitShortLease(t, true)
	defer p.spared(t, p.host1, p.guests[0])()
	hung := time.Now()
	p.host2.Signal(syscall.SIGSTOP, everyProcess)
	p.wantShortFailover(t, hung)
}

// TestCableOutlastsOneFault plays single faults that must restart no guest of a pair with a direct cable.
func TestCableOutlastsOneFault(t *testing.T) {
	prereq.Long(t)
	p := newCablePair(t)
	p.underLease(t, "the direct cable", func(t *testing.T) {
		p.setCable(t, false)
		p.awaitShortLease(t, false)
		time.Sleep(pastShortLease)
		p.setCable(t, true)
	})
	p.underLease(t, "a flapping cable", func(t *testing.T) {
		for _, seconds := range []time.Duration{1, 4, 2, 6, 3, 1} {
			p.setCable(t, false)
			time.Sleep(seconds * time.Second)
			p.setCable(t, true)
			time.Sleep((7 - seconds) * time.Second)
		}
	})
	p.underLease(t, "a cable to the switch", func(t *testing.T) {
		p.setSwitch(t, false, p.host2)
		time.Sleep(pastShortLease)
		p.setSwitch(t, true, p.host2)
	})
	p.underLease(t, "the switch", func(t *testing.T) { p.rebootSwitch(t, pastShortLease, portSkew) })
}

// TestCableOutlastsTwoFaults takes the second path away while the first is still out.
func TestCableOutlastsTwoFaults(t *testing.T) {
	prereq.Long(t)
	p := newCablePair(t)
	p.underLease(t, "the cable and then the switch", func(t *testing.T) {
		p.setCable(t, false)
		time.Sleep(5 * time.Second)
		p.rebootSwitch(t, pastShortLease, portSkew)
		p.setCable(t, true)
	})
	p.underLease(t, "the switch and then the cable", func(t *testing.T) {
		p.setSwitch(t, false, p.Hosts...)
		time.Sleep(12 * time.Second)
		p.setCable(t, false)
		p.rebootSwitch(t, pastShortLease, portSkew)
		p.setCable(t, true)
	})
}

// TestCableOutlastsSilence silences a host briefly, and crashes its daemons.
func TestCableOutlastsSilence(t *testing.T) {
	prereq.Long(t)
	p := newCablePair(t)
	for _, name := range []string{"cmand", "corosync"} {
		p.underLease(t, name+" crashes", func(t *testing.T) {
			if p.host2.Signal(syscall.SIGKILL, Named(name)) == 0 {
				t.Fatal("it does not run")
			}
			awaitMatch(t, p.host2, "^0\n", "pgrep", "-cx", "cmand")
			time.Sleep(3 * time.Second) // until systemd restarts cmand
			p.bringUp(t, p.host2)
			time.Sleep(pastShortLease)
		})
	}
	for _, h := range p.Hosts {
		p.underLease(t, h.Name+" has no link for 9 s", func(t *testing.T) {
			back := time.After(9 * time.Second)
			p.setAllLinks(t, false, h)
			<-back
			p.setAllLinks(t, true, h)
			time.Sleep(pastShortLease - 9*time.Second)
		})
	}
	p.underLease(t, "both hosts restart their network in turn", func(t *testing.T) {
		began := time.Now()
		for i, up := range []bool{false, false, true, true} {
			time.Sleep(time.Until(began.Add(time.Duration(i) * 4 * time.Second)))
			p.setAllLinks(t, up, p.Hosts[i%2])
		}
		time.Sleep(pastShortLease - 12*time.Second)
	})
}

// TestTwoLinksThroughOneSwitch reboots a switch that carries both links, each in its own VLAN.
func TestTwoLinksThroughOneSwitch(t *testing.T) {
	prereq.Long(t)
	for _, forwards := range []bool{false, true} {
		t.Run(fmt.Sprint("it forwards the greeting: ", forwards), func(t *testing.T) {
			p := cablePair{witnessPairIn(t, rack(t, 2, programs(t)...), "vm1", "vm2")}
			for _, h := range p.Hosts {
				shell(t, h, "bash -c ': >/dev/tcp/"+storageAddress+"/3260'") // the share itself needs no network
				if forwards {
					must(t, ip(t.Context(), forwardAll(h.port(Public))+forwardAll(h.port(Cluster))))
				}
			}
			p.start(t)
			p.harmless(t, "reboot", func(t *testing.T) {
				time.Sleep(5 * time.Second)
				for _, h := range p.Hosts {
					wantOutput(t, h, "clustat --json", "no direct cable carries a cluster link")
				}
				p.witnessPair.rebootSwitch(t, pastShortLease, 5*time.Second, true, p.host2, func() {})
			})
		})
	}
}

// TestCableIsolatedHost lets host2 run on without any cable, not even that of its BMC. Its guest's last write waits in a
// queue, and the storage accepts that again after the new copy has begun to write.
func TestCableIsolatedHost(t *testing.T) {
	prereq.Long(t)
	p := newCablePair(t)
	for _, queue := range []storageMode{storageHung, storageStuck} {
		p.step(t, string(queue), func(t *testing.T) {
			p.awaitShortLease(t, true)
			defer p.spared(t, p.host1, p.guests[0])()
			setBMCs(t, false, p.host2)
			isolated := p.share.set(t, queue, p.host2)
			allSucceed(t, p.host2.Cut(t.Context(), Public), p.host2.Cut(t.Context(), Cluster))
			first := p.wantShortFailover(t, isolated)
			if old := p.host2.Processes(QEMU("vm2")); len(old) > 0 {
				t.Errorf("the old copy still exists: %v", old)
			}
			p.share.set(t, storageOK, p.host2)
			time.Sleep(5 * time.Second)
			p.setAllLinks(t, true, p.host2)
			setBMCs(t, true, p.host2)
			p.bringUp(t, p.host2)
			p.awaitLinks(t)
			for _, a := range p.guests[1].arrivals(t) {
				if a.host == p.host2.Name && a.at.After(first) {
					t.Fatalf("the old copy has written beside the new one: %+v", a)
				}
			}
			p.place(t, p.host2, p.guests[1])
		})
	}
}

// TestCableUpgrade upgrades a pair with a direct cable from the previous release, and rolls it back. The short
// lease pauses while the releases differ, because they wait for different times.
func TestCableUpgrade(t *testing.T) {
	prereq.Long(t)
	older, newer := previousCmand(t), "../../../bin/cmand"
	l := rack(t, 2, programs(t)...)
	l.UseDirectCable()
	for _, h := range l.Hosts {
		(&story{Lab: l}).install(t, h, older)
	}
	p := cablePairIn(t, l)
	change := func(t *testing.T, h *Host, cmand string) {
		p.install(t, h, cmand)
		p.endUnit(t, h)
		p.startUnit(t, h)
		p.awaitLinks(t)
	}
	p.underLease(t, "upgrade host1", func(t *testing.T) { change(t, p.host1, newer); p.awaitShortLease(t, false) })
	p.harmless(t, "the switch of the mixed pair", func(t *testing.T) { p.rebootSwitch(t, pastShortLease, portSkew) })
	p.harmless(t, "upgrade host2", func(t *testing.T) { change(t, p.host2, newer) })
	p.underLease(t, "replace the watchdog processes", func(t *testing.T) {
		for i, h := range p.Hosts {
			awaitScript(t, h, "clusvcadm --drain "+h.ClusterName())
			change(t, h, newer)
			awaitScript(t, h, "clusvcadm --undrain "+h.ClusterName())
			p.migrateTo(t, h, p.guests[i])
		}
	})
	p.underLease(t, "roll host1 back", func(t *testing.T) { change(t, p.host1, older); time.Sleep(pastShortLease) })
	p.harmless(t, "roll host2 back", func(t *testing.T) { change(t, p.host2, older); time.Sleep(pastShortLease) })
	wantOutput(t, p.host1, "clustat --json", "the watchdog process does not confirm the token")
}
