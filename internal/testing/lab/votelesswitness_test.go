package lab

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// newTwoPathCluster forms a cluster of hosts with two cards. Their share has the witness, and is reached over TCP on the
// public link. vm1 runs on host1, and vm2 on host2.
func newTwoPathCluster(t *testing.T, nodes int) cablePair {
	p := cablePair{connectedWitnessIn(t, rack(t, nodes, programs(t)...), true, "vm1", "vm2")}
	p.voteless = true
	p.form(t, cableAsSecondLink(t, p.Lab)...)
	for i, w := range p.guests {
		p.place(t, p.Hosts[i], w)
	}
	return p
}

// awaitWitnessOf waits until some hosts are the members, and use a witness that has been quick for a minute.
func (p cablePair) awaitWitnessOf(t *testing.T, members ...*Host) {
	t.Helper()
	votes := map[bool]int{true: 1}[len(members) == 2]
	for _, h := range members {
		p.await(t, h, "uses the witness", func(st pairStatus) bool {
			d, managers := st.Device, 0
			for _, m := range st.Members {
				managers += map[bool]int{true: 1}[m.Manager]
			}
			whole := st.Quorate && managers == len(members) && len(st.Fencing) == 0
			settled := !strings.Contains(d.ShortLease().Problem, "slow") && len(d.Disk.Visible) == len(members)
			return whole && d.Voting && d.Problem == "" && d.Votes == votes && settled
		})
	}
}

// outlasts runs a fault of a whole cluster, and checks that no host is fenced and no guest restarts.
func (p cablePair) outlasts(t *testing.T, name string, fault func(*testing.T)) {
	p.step(t, name, func(t *testing.T) {
		p.awaitWitnessOf(t, p.Hosts...)
		defer p.notFenced(t, time.Now())
		for i, w := range p.guests {
			defer p.spared(t, p.Hosts[i], w)()
		}
		fault(t)
		p.awaitWhole(t)
	})
}

// TestHangOfThree hangs one of three hosts that have two cards.
func TestHangOfThree(t *testing.T) {
	prereq.Long(t)
	p := newTwoPathCluster(t, 3)
	p.awaitWitnessOf(t, p.Hosts...)
	wantOutput(t, p.host1, "cman_tool status", "Expected votes: 3", "Total votes: 3", "Quorum: 2")
	defer p.spared(t, p.host1, p.guests[0])()
	hung := time.Now()
	p.host2.Signal(syscall.SIGSTOP, everyProcess)
	p.wantRestart(t, hung, 10*time.Second, pastShortLease)
}

// wantRestart waits for the first write of vm2 on another host.
func (p cablePair) wantRestart(t *testing.T, failed time.Time, least, most time.Duration) {
	t.Helper()
	guest := p.guests[1]
	boots := guest.checkHistory(t)
	eventually(t, witnessDeadline, "vm2 restarts", func() string {
		time.Sleep(time.Second)
		return map[bool]string{false: "it has not"}[guest.checkHistory(t) > boots || t.Failed()]
	})
	measured(t, "failure to restart", failed, time.Now())
	if took := time.Since(failed); took < least || took > most {
		t.Errorf("vm2 has restarted after %v; want between %v and %v", took, least, most)
	}
}

// TestThreeOutlastOneFault and TestFiveOutlastOneFault play single faults that must restart no guest.
func TestThreeOutlastOneFault(t *testing.T) {
	prereq.Long(t)
	newTwoPathCluster(t, 3).playSingleFaults(t)
}

func TestFiveOutlastOneFault(t *testing.T) {
	prereq.Long(t)
	newTwoPathCluster(t, 5).playSingleFaults(t)
}

func (p cablePair) playSingleFaults(t *testing.T) {
	setAll := func(t *testing.T, up bool, hosts ...*Host) {
		for _, h := range hosts {
			p.setAllLinks(t, up, h)
		}
	}
	p.outlasts(t, "the switch with the storage", func(t *testing.T) {
		setAll(t, false, p.Hosts...)
		time.Sleep(pastShortLease)
		setAll(t, true, p.Hosts[2:]...)
		setAll(t, true, p.host1)
		time.Sleep(portSkew)
		setAll(t, true, p.host2)
	})
	// The remaining faults also meet the short lease. None takes the storage and the cluster network of all hosts.
	run(t, p.host1, "ccs", "--change", "quorumd", "independent=1")
	underLease := func(name string, fault func(*testing.T)) {
		p.outlasts(t, name, func(t *testing.T) { p.awaitShortLease(t, true); fault(t) })
	}
	underLease("one cable, and then the witness", func(t *testing.T) {
		p.setLink(t, Cluster, false, p.host2)
		time.Sleep(10 * time.Second)
		p.setLink(t, Cluster, true, p.host2)
		p.share.set(t, storageHung, p.Hosts...)
		time.Sleep(pastShortLease)
		p.share.set(t, storageOK, p.Hosts...)
	})
	underLease("all links for 10 s", func(t *testing.T) {
		setAll(t, false, p.host2)
		time.Sleep(10 * time.Second)
		setAll(t, true, p.host2)
		time.Sleep(20 * time.Second)
	})
	underLease("network restarts in turn", func(t *testing.T) {
		setAll(t, false, p.host1)
		time.Sleep(4 * time.Second)
		setAll(t, false, p.host2)
		time.Sleep(4 * time.Second)
		setAll(t, true, p.host1)
		time.Sleep(4 * time.Second)
		setAll(t, true, p.host2)
		// host1 can return while the others still wait for host2. It may then take itself for the obstacle, and exit.
		for range 20 {
			time.Sleep(time.Second)
			if len(p.host1.Processes(Named("cmand"))) == 0 {
				t.Log("cmand has exited on host1, and is started again as systemd would")
				p.startUnit(t, p.host1)
			}
		}
	})
	for _, program := range []string{"corosync", "cmand"} {
		underLease(program+" crashes", func(t *testing.T) {
			p.host2.Signal(syscall.SIGKILL, Named(program))
			eventually(t, time.Minute, "cmand ends", func() string {
				return map[bool]string{true: "it runs"}[len(p.host2.Processes(Named("cmand"))) > 0]
			})
			p.bringUp(t, p.host2)
			time.Sleep(20 * time.Second)
		})
	}
}

// TestWitnessOfThreeDisproves cuts a host off that keeps its storage. Its BMC reports a false power-off.
func TestWitnessOfThreeDisproves(t *testing.T) {
	prereq.Long(t)
	p := newTwoPathCluster(t, 3)
	p.awaitWitnessOf(t, p.Hosts...)
	defer p.spared(t, p.host2, p.guests[1])()
	p.host2.SetSwitch(Switch{Lies: true})
	run(t, p.host2, "nft", "add table inet ring; add chain inet ring in { type filter hook input priority 0; }; add chain inet ring out { type filter hook output priority 0; }"+
		"; add rule inet ring in udp dport 5405-5406 drop; add rule inet ring out udp dport 5405-5406 drop")
	awaitCheck(t, p.host1, "still writes to the witness")
	name := p.host2.ClusterName()
	wantFailure(t, p.host1, "fence_node "+name)
	setBMCs(t, false, p.host2) // a proven BMC would contradict the acknowledgement first
	wantFailure(t, p.host1, "echo absolutely | fence_ack_manual "+name, "writes to the witness")
	wantFailure(t, p.host2, "cman_tool expected -e 1", "still writes to the witness")
	run(t, p.host2, "nft", "delete table inet ring")
	p.awaitWitnessOf(t, p.Hosts...)
}

// TestWitnessFollowsTheNodes adds a third node to a pair, retires it, and changes the witness in between.
func TestWitnessFollowsTheNodes(t *testing.T) {
	prereq.Long(t)
	l := rack(t, 3, programs(t)...)
	_, err := l.AddVolume(t.Context(), "witness", 8<<20)
	must(t, err)
	p, pair, host3 := cablePair{witnessPairIn(t, l, "vm1", "vm2")}, l.Hosts[:2], l.Hosts[2]
	p.prepareSetup(t)
	shell(t, p.host1, setUpOnLUN+withBMCs(pair...))
	var checks []func()
	for i, w := range p.guests {
		run(t, p.host1, "ccs", "--addvm", w.name, "autostart=0", "--activate")
		p.place(t, p.Hosts[i], w)
		checks = append(checks, p.spared(t, p.Hosts[i], w))
	}
	began := time.Now()
	whole := func(members ...*Host) {
		t.Helper()
		p.awaitWitnessOf(t, members...)
		wantOutput(t, p.host2, "cman_tool status", "Expected votes: 3", "Total votes: 3")
		for _, check := range checks {
			check()
		}
		p.notFenced(t, began)
	}
	wantOutput(t, p.host1, "ccs --joinnode"+withBMCs(host3), "The witness stays", "has joined")
	whole(p.Hosts...)
	wantOutput(t, p.host1, "ccs --setwitness none && cmand doctor", "Removed the former witness", "the cluster has no witness")
	wantOutput(t, host3, "ccs --setwitness /dev/mapper/witness", "It has no vote")
	whole(p.Hosts...)
	wantOutput(t, p.host1, "ccs --retirenode "+host3.ClusterName(), "The witness has its vote again")
	whole(pair...)
	failed := time.Now()
	must(t, p.host2.PowerOff())
	p.wantRestart(t, failed, 0, pastShortLease)
}

// TestWitnessOfThreeRollsBack replaces cmand with the previous release on each host, and upgrades it again. That
// release takes the witness for a quorum disk without votes.
func TestWitnessOfThreeRollsBack(t *testing.T) {
	prereq.Long(t)
	older := previousCmand(t)
	p := newTwoPathCluster(t, 3)
	run(t, p.host1, "ccs", "--change", "quorumd", "independent=1")
	p.awaitShortLease(t, true)
	roll := func(t *testing.T, cmand string) {
		for _, h := range p.Hosts {
			p.install(t, h, cmand)
			p.endUnit(t, h)
			p.startUnit(t, h)
			p.awaitWhole(t)
			time.Sleep(20 * time.Second)
			wantOutput(t, h, "cman_tool status", "Expected votes: 3", "Total votes: 3")
		}
	}
	p.outlasts(t, "back and forth", func(t *testing.T) { roll(t, older); roll(t, "../../../bin/cmand") })
	p.outlasts(t, "a file of that release with two votes", func(t *testing.T) {
		shell(t, p.host1, "ccs --change quorumd votes= independent= -i")
		for _, cmand := range []string{older, "../../../bin/cmand"} {
			for _, h := range p.Hosts {
				p.install(t, h, cmand)
				p.endUnit(t, h)
				p.startUnit(t, h)
				p.awaitWhole(t)
				awaitMatch(t, h, `(?s)Expected votes: 5.*Total votes: 5`, "cman_tool", "status")
			}
		}
	})
}
