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

// TestFabric cuts hosts off from their storage: the distribution's own
// fence_scsi, with the names of the real ring, on a stub of a disk.
func TestFabric(t *testing.T) {
	r := &fabricRig{rig: newRig(t, 3)}
	r.host3 = r.Host("host3")
	r.disk = newStubDisk(t, r.Hosts)
	r.daemon = `override_time="2"`
	r.rm = `start_guard="0"` // so that virsh can start a guest on the fenced host
	r.devices = func(h *Host) string {
		if h != r.host1 {
			return ipmi("power-"+h.Name, h.PowerAddress(), `action="off"`)
		}
		return ipmi("power-"+h.Name, h.PowerAddress(), `action="off"`) +
			fmt.Sprintf("    <fencedevice name=\"disk\" agent=\"fence_scsi\" devices=%q sg_persist_path=%q sg_turs_path=%q/>\n", stubDevice, stubPersist, stubTurs)
	}
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="fabric"><device name="disk"/></method><method name="power"><device name="power-%s"/></method></fence>`+
			`<unfence><device name="disk" action="on"/></unfence>`, h.Name)
	}
	r.form(t, r.host2, r.host3)
	steps := []struct {
		fact string
		do   func(*fabricRig, *testing.T)
	}{
		{"every host registers before it is given anything", (*fabricRig).registers},
		{"a host that left the ring loses its key, and its machines go elsewhere", (*fabricRig).preempted},
		{"it is kept out until it was booted", (*fabricRig).excluded},
		{"who was never registered cannot be cut off", (*fabricRig).neverRegistered},
	}
	for _, step := range prereq.ByTier(steps[:2], steps) {
		if !t.Run(step.fact, func(t *testing.T) { step.do(r, t) }) {
			t.FailNow() // the next would begin from nowhere
		}
	}
}

type fabricRig struct {
	*rig
	host3 *Host
	disk  *stubDisk
	key3  string // of host3
}

func (r *fabricRig) registers(t *testing.T) {
	if got := r.disk.registered(); got != "host1 host2 host3" {
		t.Errorf("registered: %s; want all three", got)
	}
	r.key3 = r.disk.key(r.host3)
	for _, h := range r.Hosts {
		// The key ends in nodeid-1.
		if got := r.disk.key(h); !strings.HasSuffix(got, fmt.Sprintf("%04d", h.number-1)) {
			t.Errorf("%s has the key %q", h.Name, got)
		}
		if got := detailsOf(t, r.host1).problem(h); got != "" {
			t.Errorf("%s has the problem %q", h.Name, got)
		}
	}
}

func (r *fabricRig) preempted(t *testing.T) {
	r.host3.Signal(syscall.SIGSTOP, Named("libvirtd")) // nothing there can be stopped in order
	defer r.host3.Signal(syscall.SIGCONT, Named("libvirtd"))
	began := time.Now()
	r.host3.Signal(syscall.SIGKILL, Named("corosync"))
	eventually(t, 60*time.Second, "host3's key is gone", func() string {
		if got := r.disk.registered(); got != "host1 host2" {
			return "registered: " + got
		}
		return ""
	})
	gone := time.Now()
	awaitService(t, 2*time.Minute, "vm:vm3", "started "+r.host1.ClusterName(), r.host1, r.host2)
	if at, err := r.host1.Started("vm3"); err != nil || at.Before(began) {
		t.Errorf("vm3 was started on host1 at %s (%v), host3's corosync was killed at %s", at, err, began)
	}
	t.Logf("host3's key was gone after %.1fs, vm3 was moved after %.1fs", gone.Sub(began).Seconds(), time.Since(began).Seconds())
	eventually(t, 60*time.Second, "vm3 counts on host1", counts(t, r.host1, "vm3"))
	if n := len(r.host3.Processes(QEMU("vm3"))); n != 0 {
		t.Errorf("vm3 has %d processes on host3", n)
	}
	r.checkNeverTwice(t, "vm3")
	if !r.host3.On() || len(sets(r.PowerEvents(began), r.host3)) > 0 {
		t.Error("the power of host3 was cut, though the first method had done it")
	}
	wantFencing(t, fenceHistory(t, r.host1, r.host3, 0),
		[]string{r.host1.ClusterName(), "Success", `method "fabric", device "disk", agent fence_scsi`})
}

// excluded: cmand comes back to a host that was not booted. What runs there ends,
// whichever host started it, and none registers.
func (r *fabricRig) excluded(t *testing.T) {
	_, before := r.disk.asked(0)
	eventually(t, 60*time.Second, "cmand of host3 has ended, and its watchdog process", func() string {
		if n := len(r.host3.Processes(Named("cmand"))); n > 0 {
			return fmt.Sprintf("%d processes are left", n)
		}
		return ""
	})
	run(t, r.host1, "clusvcadm", "-d", "vm:vm2")
	if err := r.host3.Define(t.Context(), Guest{Name: "vm2", Unit: 2}); err != nil {
		t.Fatal(err)
	}
	run(t, r.host3, "virsh", "start", "vm2")
	if err := r.host3.Ensure(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "clustat says why host3 is given nothing", func() string {
		if got := clustat(t, r.host1).member(r.host3.ClusterName()); got != "online 1, manager 0" {
			return got
		}
		if got := detailsOf(t, r.host1).problem(r.host3); !strings.Contains(got, "fenced from shared storage") || !strings.Contains(got, "reboot") {
			return fmt.Sprintf("%q", got)
		}
		return ""
	})
	eventually(t, 20*time.Second, "vm2 has ended on host3", func() string {
		if n := len(r.host3.Processes(QEMU("vm2"))); n > 0 {
			return "it runs"
		}
		return ""
	})
	if log, err := r.host3.ReadFile("/var/log/cmand.log"); err != nil || !strings.Contains(log, "cannot run services: fenced from shared storage") {
		t.Errorf("the log of host3 does not tell why it is kept out (%v):\n%s", err, log)
	}
	if out := try(t, r.host1, "clusvcadm", "-M", "vm:vm3", "-m", r.host3.ClusterName()); out.Exit == 0 {
		t.Errorf("vm3 was migrated to a host without storage: %+v", out)
	}
	awaitService(t, time.Minute, "vm:vm3", "started "+r.host1.ClusterName(), r.host1)
	if did, _ := r.disk.asked(before); len(did) > 0 || r.disk.registered() != "host1 host2" {
		t.Errorf("the disk was told %q, and has %s", did, r.disk.registered())
	}

	if err := r.host3.PowerOff(); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "host3 is missed", func() string {
		return strings.TrimPrefix(clustat(t, r.host1).member(r.host3.ClusterName()), "online 0, manager 0")
	})
	r.back(t, r.host3)
	awaitService(t, 60*time.Second, "vm:vm3", "started "+r.host3.ClusterName(), r.Hosts...)
	if got := r.disk.key(r.host3); got != r.key3 {
		t.Errorf("after its boot host3 has the key %q; want %q", got, r.key3)
	}
	if got := detailsOf(t, r.host1).problem(r.host3); got != "" {
		t.Errorf("after its boot host3 has the problem %q", got)
	}
}

// neverRegistered: after its boot the disk refuses host2, so that there is no
// key of host2's that a preemption could take away; fence_scsi would find it
// "Already OFF".
func (r *fabricRig) neverRegistered(t *testing.T) {
	if err := r.host2.PowerOff(); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "host2's key is gone", func() string {
		if got := r.disk.registered(); got != "host1 host3" {
			return "registered: " + got
		}
		return ""
	})
	r.disk.refuse(r.host2, true)
	if err := r.host2.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "clustat says that host2 has no storage", func() string {
		if got := detailsOf(t, r.host1).problem(r.host2); !strings.Contains(got, "fence_scsi") {
			return fmt.Sprintf("%q", got)
		}
		return ""
	})
	began := time.Now()
	_, before := r.disk.asked(0)
	known := len(fenceHistory(t, r.host1, r.host2, 0))
	r.host2.Signal(syscall.SIGKILL, Named("corosync"))
	awaitDark(t, 60*time.Second, r.host2)
	t.Logf("host2 was dark after %.1fs", time.Since(began).Seconds())
	eventually(t, time.Minute, "the fencing is over", func() string {
		if f := detailsOf(t, r.host1).victim(r.host2); f != nil {
			return fmt.Sprintf("%+v", *f)
		}
		return ""
	})
	wantFencing(t, fenceHistory(t, r.host1, r.host2, known),
		[]string{r.host1.ClusterName(), `method "fabric", device "disk"`, "host2-cluster.example.com has not been unfenced"},
		[]string{r.host1.ClusterName(), "Success", `method "power", device "power-host2", agent fence_ipmilan`})
	if did, _ := r.disk.asked(before); slices.ContainsFunc(did, func(s string) bool { return strings.Contains(s, " -A ") }) {
		t.Errorf("the disk was told %q", did)
	}
}

// TestFabricSplit has two hosts that can no longer hear each other and can only
// cut each other off from the disk. Both are quorate: the one that loses its key
// must find that out, and end its machine before the other starts it.
func TestFabricSplit(t *testing.T) {
	prereq.Long(t)
	r := &fabricRig{rig: newRig(t, 2)}
	r.disk = newStubDisk(t, r.Hosts)
	r.daemon = `override_time="2"`
	r.devices = func(h *Host) string {
		if h != r.host1 {
			return ""
		}
		return fmt.Sprintf("    <fencedevice name=\"disk\" agent=\"fence_scsi\" devices=%q sg_persist_path=%q sg_turs_path=%q/>\n", stubDevice, stubPersist, stubTurs)
	}
	r.node = func(*Host) string {
		return `<fence><method name="fabric"><device name="disk"/></method></fence><unfence><device name="disk" action="on"/></unfence>`
	}
	r.form(t, r.Hosts...)
	if got := r.disk.registered(); got != "host1 host2" {
		t.Fatalf("registered: %s; want both", got)
	}
	cut := time.Now()
	if err := r.host2.Cut(t.Context(), Cluster); err != nil {
		t.Fatal(err)
	}
	winner, loser := r.host1, r.host2
	eventually(t, 60*time.Second, "one of the hosts has lost its key", func() string {
		switch got := r.disk.registered(); got {
		case "host1":
			return ""
		case "host2":
			winner, loser = r.host2, r.host1
			return ""
		default:
			return "registered: " + got
		}
	})
	guest := homeVM(loser)
	awaitService(t, 90*time.Second, "vm:"+guest, "started "+winner.ClusterName(), winner)
	t.Logf("%s lost its key, its machine was moved %.1fs after the cut", loser.Name, time.Since(cut).Seconds())
	eventually(t, 60*time.Second, guest+" counts on "+winner.Name, counts(t, winner, guest))
	if n := len(loser.Processes(QEMU(guest))); n != 0 {
		t.Errorf("%s has %d processes on %s, which has lost its key", guest, n, loser.Name)
	}
	r.checkNeverTwice(t, guest)
	r.checkNeverTwice(t, homeVM(winner))
}
