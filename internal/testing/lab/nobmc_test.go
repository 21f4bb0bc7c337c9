package lab

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/testing/prereq"
)

// noBMCCluster runs one guest on each host of a cluster that ccs --setup --no-bmc has created.
func noBMCCluster(t *testing.T, nodes int) *witnessPair {
	p := witnessPairIn(t, rack(t, nodes, programs(t)...), []string{"vm1", "vm2", "vm3"}[:nodes]...)
	p.prepareSetup(t)
	line := "ccs --setup pair --no-bmc"
	for _, h := range p.Hosts {
		line += " " + h.ClusterName()
	}
	if nodes == 2 {
		wantFailure(t, p.host1, line+" --witness none", "only if the pair has a witness; add --witness PATH")
	}
	printed := run(t, p.host1, "sh", "-c", line)
	var err error
	p.conf, err = backup.Load([]byte(run(t, p.host1, "cat", confFile)))
	must(t, err)
	if want := fmt.Sprintf("If a host fails, its guests restart after %.0f s", p.conf.WatchdogFailover().Seconds()); !strings.Contains(printed, want) {
		t.Errorf("ccs --setup prints\n%swant %q", printed, want)
	}
	for _, w := range p.guests {
		run(t, p.host1, "ccs", "--addvm", w.name, "autostart=0", "--activate")
	}
	p.spread(t)
	return p
}

// spread waits for all hosts, and gives each its guest.
func (p *witnessPair) spread(t *testing.T) {
	t.Helper()
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	for i, h := range p.Hosts {
		p.place(t, h, p.guests[i])
	}
}

// awaitFailover returns the first write of a guest after its restart, which must not precede the watchdog's deadline.
func (p *witnessPair) awaitFailover(t *testing.T, failed time.Time, bootsBefore []int) (first arrival) {
	t.Helper()
	eventually(t, witnessDeadline, "a guest restarts", func() string {
		time.Sleep(time.Second)
		for i, w := range p.guests {
			for _, first = range w.arrivals(t) {
				if first.boot > bootsBefore[i] {
					return ""
				}
			}
		}
		return "none has"
	})
	measured(t, "failure to first write", failed, first.at)
	if took := first.at.Sub(failed); took < p.conf.Outage().Limit {
		t.Errorf("a guest has restarted after %v; want at least %v", took, p.conf.Outage().Limit)
	}
	return first
}

// boots waits until every guest writes, and returns how often each has booted.
func (p *witnessPair) boots(t *testing.T) (counts []int) {
	t.Helper()
	for _, w := range p.guests {
		w.awaitWrite(t, witnessDeadline, time.Now(), nil)
		counts = append(counts, w.checkHistory(t))
	}
	return counts
}

func TestNoBMCFaultsOfAPair(t *testing.T) {
	prereq.Long(t)
	testNoBMCFaults(t, 2)
}

func TestNoBMCFaultsOfThree(t *testing.T) {
	prereq.Long(t)
	testNoBMCFaults(t, 3)
}

func testNoBMCFaults(t *testing.T, nodes int) {
	p := noBMCCluster(t, nodes)
	defer p.notFenced(t, time.Now())
	p.step(t, "a power cut, and a new VM meanwhile", func(t *testing.T) {
		defer p.spared(t, p.host1, p.guests[0])()
		boots, cut := p.boots(t), time.Now()
		must(t, p.host2.PowerOff())
		const outcome = `is unreachable; vm:.* restarts? at about (\S+) \S+: .*only its watchdog can fence it; .*the node is off, run fence_ack_manual`
		awaitCheck(t, p.host1, outcome)
		announced := regexp.MustCompile(outcome).FindStringSubmatch(try(t, p.host1, "clustat", "--check").Stdout)[1]
		first := p.awaitFailover(t, cut, boots)
		at, err := time.ParseInLocation(time.DateTime, cut.Format(time.DateOnly)+" "+announced, time.Local)
		if late := first.at.Sub(at) - first.at.Sub(at).Round(24*time.Hour); err != nil || late < -5*time.Second || late > time.Minute {
			t.Errorf("the restart was announced for %s, and the first write came at %v; %v", announced, first.at, err)
		}

		added, ack := writer{name: "added", share: p.share}, "fence_ack_manual "+p.host2.ClusterName()
		added.define(t, p.host1)
		run(t, p.host1, "ccs", "--addvm", "added", "--activate")
		awaitCheck(t, p.host1, ack)
		shell(t, p.host1, "echo absolutely | "+ack)
		added.awaitWrite(t, vmDeadline, cut, nil)
		run(t, p.host1, "clusvcadm", "--force-off", "vm:added")
		p.spread(t)
	})
	p.step(t, "a lasting isolation", func(t *testing.T) {
		boots, cut := p.boots(t), time.Now()
		p.setPorts(t, false, false, p.host2) // its guest can still write to the disk
		survivor := p.Host(p.awaitFailover(t, cut, boots).host)
		if nodes == 2 {
			p.awaitGuests(t, survivor, p.guests...)
		}
		p.boots(t)
		p.setPorts(t, true, false, p.host2)
		p.spread(t)
	})
	p.step(t, "a start with one host missing", func(t *testing.T) {
		for _, h := range p.Hosts {
			must(t, h.PowerOff())
		}
		p.bringUp(t, p.Hosts[:nodes-1]...)
		started := time.Now()
		awaitCheck(t, p.host1, p.Hosts[nodes-1].ClusterName()+".*(fence_ack_manual|cman_tool expected)")
		for _, w := range p.guests {
			measured(t, "start to first write of "+w.name, started, w.awaitWrite(t, 2*witnessDeadline, started, nil).at)
		}
		p.spread(t)
	})
}

// TestNoBMCOperations does the planned work of a cluster without BMCs, which shrinks to a pair, grows, and gets a BMC.
// No guest restarts until that BMC fences.
func TestNoBMCOperations(t *testing.T) {
	prereq.Long(t)
	p, began := noBMCCluster(t, 3), time.Now()
	all, host3 := p.Hosts, p.Hosts[2]
	planned := func(name string, do func(t *testing.T)) {
		p.step(t, name, func(t *testing.T) {
			do(t)
			if boots := p.boots(t); slices.Max(boots) > 1 {
				t.Errorf("the guests have booted %v times", boots)
			}
			p.wantHealthy(t)
		})
	}
	planned("a cable is out for longer than the grace time", func(t *testing.T) {
		unplug(t, p.conf.Grace()+20*time.Second, p.host2)
		p.spread(t)
	})
	planned("a rolling reboot of three", p.rebootAll)
	planned("a node retires", func(t *testing.T) {
		wantFailure(t, p.host1, "ccs --witness none --retirenode "+host3.ClusterName(), "nothing was changed")
		p.retire(t, host3)
		awaitWitness(t, SharedDir, all[:2]...)
		wantFailure(t, p.host1, "ccs --setwitness none", "ccs --addbmc")
		p.Hosts = all[:2]
	})
	planned("a rolling reboot of a pair", p.rebootAll)
	p.Hosts = all
	planned("a node joins, and another gets a BMC", func(t *testing.T) {
		wantOutput(t, p.host1, "ccs --no-bmc --joinnode "+host3.ClusterName(), "has joined")
		wantOutput(t, p.host1, "ccs --addbmc"+withBMCs(p.host2), "Activated version")
		p.spread(t)
	})
	p.notFenced(t, began)
	p.step(t, "the BMC fences", func(t *testing.T) {
		cut := time.Now()
		must(t, p.host2.PowerOff())
		awaitMatch(t, p.host1, "fence_ipmilan", "clustat", "--history")
		p.awaitPowerOn(t, p.host2, cut)
		p.boots(t)
	})
	p.step(t, "the last node stays alone", func(t *testing.T) {
		boots := p.boots(t)
		for _, h := range all[1:] {
			p.retire(t, h)
		}
		p.awaitGuests(t, p.host1, p.guests...)
		if after := p.boots(t); !slices.Equal(after, boots) {
			t.Errorf("the guests had booted %v times, and now %v", boots, after)
		}
	})
}

// signalStops makes the next signal to the cmand of startUnit a stop, and no restart.
const signalStops = "echo '#!/bin/sh' >/root/systemctl"

func (p *witnessPair) retire(t *testing.T, h *Host) {
	t.Helper()
	shell(t, h, signalStops)
	wantOutput(t, p.host1, "ccs --retirenode "+h.ClusterName(), "Erased")
}

// wantHealthy checks that no command objects to the cluster.
func (p *witnessPair) wantHealthy(t *testing.T) {
	t.Helper()
	awaitCheck(t, p.host1, "^CLUSTER OK")
	shell(t, p.host1, "fence_check --all")
	if out := run(t, p.host1, "sh", "-c", "ccs_tool check 2>&1"); strings.Contains(out, "fenc") {
		t.Errorf("ccs_tool check prints\n%s", out)
	}
}

// rebootAll runs clusvcadm --reboot all, and boots each host that halts.
func (p *witnessPair) rebootAll(t *testing.T) {
	for _, h := range p.Hosts {
		must(t, h.WriteFile("/usr/local/sbin/reboot", fmt.Sprintf(rebootScript, fmt.Sprintf(stopDaemon, "cmand")), 0o755))
		shell(t, h, signalStops)
	}
	awaitScript(t, p.host1, "clusvcadm --reboot all --dry-run")
	run(t, p.host1, "clusvcadm", "--reboot", "all", "--no-wait")
	for range p.Hosts {
		var halted *Host
		eventually(t, witnessDeadline, "a host halts", func() string {
			for _, halted = range p.Hosts {
				if _, err := halted.ReadFile(haltedFile); err == nil {
					return ""
				}
			}
			return "none has"
		})
		must(t, halted.PowerOff())
		p.bringUp(t, halted)
	}
	awaitMatch(t, p.host1, fmt.Sprintf(`(?s)("step": "done".*){%d}`, len(p.Hosts)), "clustat", "--json")
}
