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

// formAbsenceRig starts a cluster with proven BMCs, and a VM on each of the first two hosts.
func formAbsenceRig(t *testing.T, hosts int) *rig { return newRig(t, hosts).formWithBMCs(t) }

func (r *rig) formWithBMCs(t *testing.T) *rig {
	r.devices = func(h *Host) string { return ipmi("bmc-"+h.Name, h.PowerAddress(), `action="off"`) }
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="power"><device name="bmc-%s"/></method></fence>`, h.Name)
	}
	r.form(t, r.host1, r.host2)
	return r
}

// qemuPIDs returns the processes of the rig's VMs on a host.
func (r *rig) qemuPIDs(h *Host) (pids []int) {
	for _, home := range r.homes {
		for _, p := range h.Processes(QEMU(homeVM(home))) {
			pids = append(pids, p.pid)
		}
	}
	return pids
}

func awaitText(t *testing.T, h *Host, want string, argv ...string) {
	t.Helper()
	eventually(t, time.Minute, fmt.Sprintf("%s on %s shows %q", argv[0], h.Name, want), func() string {
		if out, err := h.Run(t.Context(), argv...); !strings.Contains(out.Stdout, want) {
			return fmt.Sprint(out, err)
		}
		return ""
	})
}

// A node of a pair returns with a firewall rule against corosync. It spares its peer whether or not SSH works,
// and fences it once it has really died.
func TestDeafReturn(t *testing.T) {
	prereq.Long(t)
	r := newRig(t, 2)
	r.cman = ` stale_state="warn"` // otherwise the node forms no quorum, and fences nothing
	r.formWithBMCs(t)
	r.endUnit(t, r.host2) // a graceful stop, because this cmand has no systemd
	awaitService(t, time.Minute, "vm:vm2", "started "+r.host1.ClusterName(), r.host1)
	before, began := r.qemuPIDs(r.host1), time.Now()

	shell(t, r.host2, `nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }; add rule inet wall in iif != lo udp dport 5405 drop'`)
	if err := r.host2.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	awaitText(t, r.host2, "is running the cluster", "clustat", "--history")

	shell(t, r.host2, "nft add rule inet wall in tcp sport 22 drop")
	r.host2.Signal(syscall.SIGKILL, Named("cmand"))
	if err := r.host2.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	awaitText(t, r.host2, "may be running the cluster", "clustat", "--history")
	if after := r.qemuPIDs(r.host1); len(before) != 2 || !slices.Equal(before, after) || !r.host1.On() {
		t.Fatalf("the VMs of host1 changed from %v to %v; power events: %v", before, after, r.PowerEvents(began))
	}

	if err := r.host1.PowerOff(); err != nil {
		t.Fatal(err)
	}
	awaitService(t, time.Minute, "vm:vm1", "started "+r.host2.ClusterName(), r.host2)
}

// All cmands restart at once, for longer than the grace time and inquorate_timeout, while a third node is away
// for service. A power cut during a later restart is handled at once.
func TestSlowRestart(t *testing.T) {
	prereq.Long(t)
	r := formAbsenceRig(t, 3)
	host3, both := r.Host("host3"), []*Host{r.host1, r.host2}
	started := func() {
		for _, h := range both {
			awaitService(t, time.Minute, "vm:"+homeVM(h), "started "+h.ClusterName(), both...)
		}
	}
	r.endUnit(t, host3)
	awaitNodes(t, both, "host1 host2 (host3)", "votes 2 of 3, quorum 2, Quorate")
	before, began := slices.Concat(r.qemuPIDs(r.host1), r.qemuPIDs(r.host2)), time.Now()
	for _, h := range both {
		h.Signal(syscall.SIGKILL, Named("cmand"))
	}
	for _, h := range both {
		r.startUnit(t, h)
	}
	started()

	for _, h := range both {
		h.Signal(syscall.SIGTERM, Named("cmand"))
	}
	time.Sleep(25 * time.Second)
	r.startUnit(t, r.host1)
	time.Sleep(25 * time.Second)
	r.startUnit(t, r.host2)
	started()
	if after := slices.Concat(r.qemuPIDs(r.host1), r.qemuPIDs(r.host2)); len(before) != 2 || !slices.Equal(before, after) {
		t.Fatalf("the PIDs of the VMs changed from %v to %v", before, after)
	}
	r.notFenced(t, began)

	r.endUnit(t, r.host2)
	awaitText(t, r.host1, `"restarting": true`, "clustat", "--json")
	if err := host3.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(25 * time.Second)
	if after := r.qemuPIDs(r.host2); !slices.Equal(before[1:], after) {
		t.Fatalf("the VM of host2 changed from %v to %v when host3 joined", before[1:], after)
	}
	if err := r.host2.PowerOff(); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "vm2 runs elsewhere", func() string {
		if len(r.qemuPIDs(r.host1))+len(r.qemuPIDs(host3)) < 2 {
			return "it does not"
		}
		return ""
	})
}

// A node that is isolated while its cmand restarts kills its VM in time, although it cannot be fenced.
func TestIsolatedDuringRestart(t *testing.T) {
	prereq.Long(t)
	r := formAbsenceRig(t, 3)
	r.host2.Signal(syscall.SIGKILL, Named("cmand"))
	r.startUnit(t, r.host2)
	awaitService(t, time.Minute, "vm:vm2", "started "+r.host2.ClusterName(), r.host2)
	r.host2.SetSwitch(Switch{Mute: true})
	r.endUnit(t, r.host2)
	time.Sleep(20 * time.Second)
	if len(r.qemuPIDs(r.host2)) != 1 {
		t.Fatal("vm2 has not outlived the exit of cmand")
	}
	if err := r.host2.Cut(t.Context(), Cluster); err != nil {
		t.Fatal(err)
	}
	eventually(t, 25*time.Second, "vm2 has ended on host2", func() string {
		if len(r.qemuPIDs(r.host2)) > 0 {
			return "it runs"
		}
		return ""
	})
}

// A forming cluster spares a stopped peer that runs a frozen guest. When the watchdog process kills the guest of a
// dead cmand, the next cmand records that.
func TestStoppedPeer(t *testing.T) {
	prereq.Long(t)
	r := formAbsenceRig(t, 2)
	run(t, r.host1, "clusvcadm", "-Z", "vm:vm2")
	before, began := r.qemuPIDs(r.host2), time.Now()
	r.endUnit(t, r.host2)
	r.endUnit(t, r.host1)
	if err := r.host1.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	awaitText(t, r.host1, "runs guests while its cmand is stopped", "clustat", "--history")
	if err := r.host2.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	eventually(t, time.Minute, "vm1 runs again", func() string {
		if len(r.qemuPIDs(r.host1)) == 0 {
			return "it does not"
		}
		return ""
	})
	if after := r.qemuPIDs(r.host2); len(before) != 1 || !slices.Equal(before, after) {
		t.Fatalf("the VMs of host2 changed from %v to %v", before, after)
	}
	r.notFenced(t, began)

	r.endUnit(t, r.host2)
	r.host1.Signal(syscall.SIGKILL, Named("cmand"))
	eventually(t, 2*time.Minute, "the watchdog process has killed vm1", func() string {
		if len(r.qemuPIDs(r.host1)) > 0 {
			return "it runs"
		}
		return ""
	})
	if err := r.host1.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	awaitText(t, r.host1, "the watchdog process killed the VM", "clustat", "--history", "vm:vm1")
}

// A host that returns from a power cut cannot reach its peer, whose stopped cmand has left a frozen guest. It spares
// that peer until an administrator fences it.
func TestSilentStoppedPeer(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1", "vm2")
	p.form(t, shortJoin...)
	managed, frozen := p.guests[0], p.guests[1]
	p.place(t, p.host1, managed)
	p.place(t, p.host2, frozen)
	run(t, p.host1, "clusvcadm", "--freeze", "vm:"+frozen.name)
	boot := frozen.checkHistory(t)
	must(t, p.host2.WriteFile("/root/systemctl", "#!/bin/sh\n", 0o755)) // no restart is queued, so cmand leaves
	p.endUnit(t, p.host2)
	shell(t, p.host2, `nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }; add rule inet wall in tcp dport 22 drop'`)
	p.await(t, p.host1, "is alone", func(st pairStatus) bool { return len(st.Device.Disk.Visible) == 1 && !st.Members[1].Manager })
	run(t, p.host1, "clusvcadm", "--sync", "vm:"+managed.name)

	must(t, p.host1.PowerOff())
	p.bringUp(t, p.host1)
	p.await(t, p.host1, "has quorum", func(st pairStatus) bool { return len(st.Fencing) == 1 })
	awaitText(t, p.host1, "may still run guests", "clustat", "--history")
	time.Sleep(p.conf.FenceDaemon.PostJoinDelay)
	if a := frozen.awaitWrite(t, time.Minute, time.Now(), p.host2); a.boot != boot {
		t.Fatalf("the frozen guest is in boot %d; want %d", a.boot, boot)
	}

	run(t, p.host1, "fence_node", p.host2.ClusterName())
	p.awaitGuests(t, p.host1, managed)
}
