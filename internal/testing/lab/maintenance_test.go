package lab

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// In maintenance mode, cutting all links for longer than inquorate_timeout stops no VM and
// fences no node, even if cmand is restarted or stays dead. Failover works afterwards.
func TestMaintenance(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r := formAbsenceRig(t, 3)
	pids := func() (all []int) {
		for _, h := range r.homes {
			awaitService(t, 2*time.Minute, "vm:"+homeVM(h), "started "+h.ClusterName(), r.Hosts...)
			for _, p := range h.Processes(QEMU(homeVM(h))) {
				all = append(all, p.pid)
			}
		}
		return all
	}
	before, began := pids(), time.Now()

	run(t, r.host1, "clusvcadm", "--maintenance", "on")
	for _, h := range r.Hosts {
		must(h.Cut(t.Context(), Cluster))
	}
	cut := prereq.ByTier(35*time.Second, 5*time.Minute)
	time.Sleep(cut / 4)
	r.host1.Signal(syscall.SIGKILL, Named("cmand"))
	r.host2.Signal(syscall.SIGKILL, Named("cmand"))
	must(r.host1.Start(t.Context(), "cmand"))
	time.Sleep(cut * 3 / 4)
	eventually(t, time.Minute, "clustat shows the mode without quorum", func() string {
		if out, err := r.host1.Run(t.Context(), "clustat"); !strings.Contains(out.Stderr, "maintenance mode is on") {
			return fmt.Sprint(out, err)
		}
		return ""
	})
	must(r.host2.Ensure(t.Context(), "cmand"))
	for _, h := range r.Hosts {
		must(h.Mend(t.Context(), Cluster))
	}
	r.awaitMembers(t, 2*time.Minute, r.Hosts...)
	pids()
	run(t, r.host2, "clusvcadm", "--maintenance", "off")
	if after := pids(); len(before) != 2 || !slices.Equal(before, after) {
		t.Fatalf("the PIDs of the VMs changed from %v to %v", before, after)
	}
	r.notFenced(t, began)

	// With cmand dead and the BMC unreachable, only the re-armed watchdog can end the VM.
	guest := homeVM(r.host2)
	r.host2.SetSwitch(Switch{Mute: true})
	r.host2.Signal(syscall.SIGKILL, Named("cmand"))
	eventually(t, 2*time.Minute, "the watchdog kills "+guest, func() string {
		if len(r.host2.Processes(QEMU(guest))) > 0 {
			return "it is running"
		}
		return ""
	})
	r.host2.SetSwitch(Switch{})
	awaitService(t, 3*time.Minute, "vm:"+guest, "started "+r.Host("host3").ClusterName(), r.host1)
	if r.host2.On() {
		t.Error("the VM failed over although host2 was not fenced")
	}
	r.checkNeverTwice(t, guest)
}

// TestMaintenanceNeedsAllOfThree has a node that is off. With one restored node, it would form a quorum that trusts the
// disarmed watchdog of the third.
func TestMaintenanceNeedsAllOfThree(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1")
	host3 := p.Hosts[2]
	p.form(t)
	p.place(t, p.host1, p.guests...)
	defer p.spared(t, p.host1, p.guests...)()
	p.stopCluster(t, host3)
	must(t, host3.PowerOff())
	wantFailure(t, p.host1, "clusvcadm --maintenance on", host3.ClusterName()+" and one restored node could gain quorum")
	p.bringUp(t, host3)
	p.awaitWhole(t)
	awaitScript(t, p.host1, "clusvcadm --maintenance on")
	run(t, p.host1, "clusvcadm", "--maintenance", "off")
}
