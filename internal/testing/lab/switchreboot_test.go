package lab

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

const (
	switchOutage = 150 * time.Second
	portSkew     = 20 * time.Second
)

// defaultCluster runs one guest on each host, with the unchanged file of ccs --setup.
func defaultCluster(t *testing.T, nodes int) *witnessPair {
	p := witnessPairIn(t, rack(t, nodes, programs(t)...), []string{"vm1", "vm2", "vm3"}[:nodes]...)
	p.form(t)
	for i, h := range p.Hosts {
		p.place(t, h, p.guests[i])
	}
	return p
}

// setPorts connects hosts to the other hosts and to the BMCs, or disconnects them. `storage` includes the share.
func (p *witnessPair) setPorts(t *testing.T, up, storage bool, hosts ...*Host) {
	t.Helper()
	set, mode := (*Host).Cut, storageHung
	if up {
		set, mode = (*Host).Mend, storageOK
	}
	for _, h := range hosts {
		allSucceed(t, set(h, t.Context(), Public), set(h, t.Context(), Cluster))
	}
	if storage {
		p.share.set(t, mode, hosts...)
	}
}

// rebootSwitch takes all ports down. The BMCs return with the first ports, and the port of `last` after `skew`.
func (p *witnessPair) rebootSwitch(t *testing.T, outage, skew time.Duration, storage bool, last *Host, meanwhile func()) {
	defer p.notFenced(t, time.Now())
	for i, h := range p.Hosts {
		defer p.spared(t, h, p.guests[i])()
	}
	p.setPorts(t, false, storage, p.Hosts...)
	over := time.After(outage)
	meanwhile()
	<-over
	for _, h := range p.Hosts {
		if h != last {
			p.setPorts(t, true, storage, h)
		}
	}
	time.Sleep(skew)
	p.setPorts(t, true, storage, last)
	p.awaitWhole(t)
}

// TestSwitchReboot is a short outage of three nodes, in which one cmand restarts. Then one cable is replugged.
func TestSwitchReboot(t *testing.T) {
	p := defaultCluster(t, 3)
	p.rebootSwitch(t, 15*time.Second, 5*time.Second, false, p.host1, func() {
		awaitMatch(t, p.host1, `no quorum; its services are stopped hard at \d\d:.*: this node cannot reach .*cman_tool expected`, "clustat", "--check")
		for command, want := range map[string]string{"clustat": "are stopped hard at", "clusvcadm -r vm:vm1": "keep running until"} {
			awaitMatch(t, p.host1, want, "sh", "-c", typed(command))
		}
		p.endUnit(t, p.host2)
		p.startUnit(t, p.host2)
	})
	p.outlast(t, hiccups[0])
}

func TestSwitchOutagesOfTwo(t *testing.T) {
	prereq.Long(t)
	testSwitchOutages(t, 2)
}

func TestSwitchOutagesOfThree(t *testing.T) {
	prereq.Long(t)
	testSwitchOutages(t, 3)
}

func testSwitchOutages(t *testing.T, nodes int) {
	p := defaultCluster(t, nodes)
	for i, storage := range []bool{true, false} {
		p.step(t, fmt.Sprint("with the storage: ", storage), func(t *testing.T) {
			p.rebootSwitch(t, switchOutage, portSkew, storage, p.Hosts[i], func() {})
		})
	}
	p.step(t, "one node stays cut off with its BMC, while the setting is removed", func(t *testing.T) {
		defer p.spared(t, p.host1, p.guests[0])()
		guest, cut := p.guests[1], time.Now()
		setBMCs(t, false, p.host2)
		p.setPorts(t, false, nodes == 2, p.host2)
		awaitMatch(t, p.host1, "is unreachable|is cut off", "clustat", "--check")
		run(t, p.host1, "ccs", "-i", "--change", "rm", "outage_timeout=0", "--activate")
		p.awaitEnd(t, p.host2, guest)
		if measured(t, "isolation to stop", cut, time.Now()); time.Since(cut) < p.conf.OutageTimeout {
			t.Errorf("the guest was stopped after %v", time.Since(cut))
		}
		measured(t, "isolation to first write", cut, guest.awaitWrite(t, witnessDeadline, time.Now(), nil).at)
		setBMCs(t, true, p.host2)
		p.setPorts(t, true, true, p.host2)
		p.bringUp(t, p.host2)
		p.awaitWhole(t)
		run(t, p.host1, "ccs", "-i", "--change", "rm", "outage_timeout=180", "--activate")
	})
	p.step(t, "beyond the deadline", func(t *testing.T) {
		p.setPorts(t, false, true, p.Hosts...)
		time.Sleep(p.conf.WatchdogFailover())
		p.setPorts(t, true, true, p.Hosts...)
		p.bringUp(t, p.Hosts...)
		repaired := time.Now()
		for _, w := range p.guests {
			eventually(t, time.Minute, w.name+" boots again", func() string {
				if a := w.awaitWrite(t, time.Minute, time.Now(), nil); a.boot < 2 {
					return "it is in its first boot"
				}
				return ""
			})
		}
		measured(t, "repair to all writes", repaired, time.Now())
	})
}

// TestLastTwoAfterAFailure cuts the power of one node of three while another is shut down.
func TestLastTwoAfterAFailure(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 3)
	defer p.spared(t, p.host1, p.guests[0])()
	p.shutDown(t, p.host2)
	must(t, p.Hosts[2].PowerOff())
	awaitMatch(t, p.host1, "no quorum", "clustat", "--check")
	p.bringUp(t, p.host2)
	returned := time.Now()
	measured(t, "return to first write", returned, p.guests[2].awaitWrite(t, time.Minute, returned, nil).at)
}

// shutDown moves a host's guests away, stops its cmand and switches it off.
func (p *witnessPair) shutDown(t *testing.T, h *Host) {
	t.Helper()
	awaitScript(t, h, "clusvcadm --drain "+h.ClusterName()) // the report of a hang may still be current
	shell(t, h, "echo '#!/bin/sh' >/root/systemctl")        // the next signal is a stop
	stopCmand(t, h)
	must(t, h.PowerOff())
}

// TestKillIsNoFailure lets the watchdog process of a lone node kill a guest that a crash would disable.
func TestKillIsNoFailure(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	p.form(t, noOutageTimeout...)
	guest := p.guests[0]
	run(t, p.host1, "ccs", "--change", "vm:vm1", "recovery=disable", "--activate")
	p.place(t, p.host1, guest)
	p.shutDown(t, p.host2)
	p.host1.Signal(syscall.SIGSTOP, Named("cmand"))
	awaitMatch(t, p.host1, "killing VM", "cat", "/var/log/cmand.log")
	p.host1.Signal(syscall.SIGCONT, Named("cmand"))
	p.awaitGuests(t, p.host1, guest)
	awaitMatch(t, p.host1, "the watchdog process of .* killed the VM", "clustat", "--history")
}

// TestMaintenanceWinnerDies ends maintenance mode on the loser of a split, by the command that it names.
func TestMaintenanceWinnerDies(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	p.form(t)
	p.place(t, p.host1, p.guests...)
	run(t, p.host1, "clusvcadm", "--maintenance", "on")
	must(t, p.host2.Cut(t.Context(), Cluster))
	awaitMatch(t, p.host2, "no quorum", "clustat", "--check")
	pullCord(t, p.host1)
	awaitMatch(t, p.host2, "is silent.*fence_ack_manual "+p.host1.ClusterName(), "sh", "-c", "clusvcadm --maintenance off 2>&1")
	shell(t, p.host2, "echo absolutely | fence_ack_manual "+p.host1.ClusterName())
	run(t, p.host2, "clusvcadm", "--maintenance", "off")
	p.awaitGuests(t, p.host2, p.guests...)
}

// TestCutOffDuringAnUpgrade cuts off the upgraded node of a pair. Its peer runs the previous release.
func TestCutOffDuringAnUpgrade(t *testing.T) {
	prereq.Long(t)
	l := rack(t, 2, programs(t)...)
	(&story{Lab: l}).install(t, l.Hosts[0], previousCmand(t))
	p := witnessPairIn(t, l, "vm1")
	p.form(t)
	p.place(t, p.host2, p.guests...)
	setBMCs(t, false, p.host2)
	p.setPorts(t, false, true, p.host2)
	p.awaitEnd(t, p.host2, p.guests[0])
	p.awaitGuests(t, p.host1, p.guests...)
}

// awaitEnd waits until a host has ended a guest, which no other host may have started by then.
func (p *witnessPair) awaitEnd(t *testing.T, on *Host, guest writer) {
	t.Helper()
	runs := func(h *Host) bool { return len(h.Processes(QEMU(guest.name))) > 0 }
	eventually(t, witnessDeadline, on.Name+" has ended its guest", func() string {
		started := slices.ContainsFunc(p.Hosts, func(h *Host) bool { return h != on && runs(h) })
		if !runs(on) {
			return ""
		}
		if started {
			t.Fatal("the guest runs on two hosts")
		}
		time.Sleep(200 * time.Millisecond)
		return "it runs"
	})
}
