package lab

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// These tests check I35: a host runs a guest while it has that guest's QEMU, or an unanswered start.

func TestStartOutlivesFencingOfAPair(t *testing.T) {
	prereq.Long(t)
	testStartOutlivesFencing(t, 2, vmStart)
}

func TestStartOutlivesFencingByVirsh(t *testing.T) {
	prereq.Long(t)
	testStartOutlivesFencing(t, 2, byVirsh)
}

func TestStartOutlivesFencingOfThree(t *testing.T) {
	prereq.Long(t)
	testStartOutlivesFencing(t, 3, vmStart)
}

// testStartOutlivesFencing pulls the one cable of a host's cluster network, storage and BMC during a start.
func testStartOutlivesFencing(t *testing.T, nodes int, op operation) {
	l := newSwitchoverLab(t, rack(t, nodes, programs(t)...), writer{})
	wasReset, command := watchReset(l.host2), "clusvcadm -r vm:vm1 -m "+l.host2.ClusterName()
	if op == byVirsh {
		shell(t, l.host2, command+" && clusvcadm --sync vm:vm1")
		command = restartByVirsh
	}
	release := holdAt(t, l.host2, hookStep("prepare"), command)
	l.setPorts(t, false, true, l.host2)
	setBMCs(t, false, l.host2)
	release()
	l.guest.awaitWrite(t, 2*witnessDeadline, time.Now(), nil)
	if !wasReset() {
		t.Error("the guest runs elsewhere, although host2 can still start it")
	}
	l.setPorts(t, true, false, l.host2)
	time.Sleep(10 * time.Second)
	l.share.set(t, storageOK, l.host2)
	if wasReset() {
		must(t, l.host2.PowerOff()) // the lab does not boot a host that has reset itself
	}
	l.bringUp(t, l.Hosts...)
	l.awaitWhole(t)
	l.wantOneCopy(t)
}

func watchReset(h *Host) (wasReset func() bool) {
	before := h.Processes(Named("virtlogd"))
	return func() bool { return !slices.Equal(before, h.Processes(Named("virtlogd"))) }
}

// TestLeftoverStartMark lets a start end after its cmand has died. The watchdog must kill the guest, and spare the host.
func TestLeftoverStartMark(t *testing.T) {
	prereq.Long(t)
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}, shortOutage...)
	wasReset := watchReset(l.host2)
	release := holdAt(t, l.host2, hookStep("start"), "clusvcadm -r vm:vm1 -m "+l.host2.ClusterName())
	setBMCs(t, false, l.host2)
	l.host2.Signal(syscall.SIGKILL, Named("cmand"))
	release()
	l.guest.awaitWrite(t, time.Minute, time.Now(), l.host2)
	l.awaitGuests(t, l.host1, l.guest)
	l.guest.checkHistory(t)
	if wasReset() {
		t.Error("host2 was reset")
	}
}

// TestHungStartDelaysNoFencing hangs the storage of a host that runs one guest, and is starting another.
func TestHungStartDelaysNoFencing(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	release := holdAt(t, p.host2, hookStep("prepare"), "clusvcadm -r vm:vm1 -m "+p.host2.ClusterName())
	hung := p.share.set(t, storageHung, p.host2)
	defer p.share.set(t, storageOK, p.host2)
	release()
	measured(t, "hang to first write", hung, p.awaitGuests(t, p.host1, p.guests...))
	if logged(t, p.host2, "cmand.log", "Failed to start") > 0 {
		t.Error("the fencing has waited for the timeout of the start")
	}
}

// restartLibvirtd edits the status file of a guest while libvirtd is down.
func restartLibvirtd(t *testing.T, h *Host, vm, edit string) {
	t.Helper()
	h.Signal(syscall.SIGKILL, Named("libvirtd"))
	run(t, h, "sed", "-i", edit, "/run/libvirt/qemu/"+vm+".xml")
	must(t, h.Start(t.Context(), "libvirtd"))
}

// unreadableStatus is the edit of a status file after which the next libvirtd forgets the guest.
const unreadableStatus = "s,<qemuCaps>,&<flag name='later'/>,"

// forgetGuest imitates a downgrade of libvirt, and waits for the alarm.
func forgetGuest(t *testing.T, h *Host, vm string) {
	t.Helper()
	restartLibvirtd(t, h, vm, unreadableStatus)
	wantOutput(t, h, "virsh domstate "+vm, "shut off")
	awaitMatch(t, h, "vm:"+vm+" is impaired.*libvirtd has forgotten it", "clustat", "--check")
}

func TestForgottenGuest(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	h, guest, migrate := p.host1, p.guests[0], "clusvcadm -M vm:vm1 -m "+p.host2.ClusterName()
	p.step(t, "a repaired libvirtd finds it again", func(t *testing.T) {
		defer p.spared(t, h, guest)()
		forgetGuest(t, h, "vm1")
		wantFailure(t, h, migrate+" --dry-run", "forgotten")
		wantFailure(t, h, migrate)
		wantFailure(t, h, "ccs --releasevm vm1 --activate", "forgotten")
		shell(t, h, "cd "+sharePath("pair")+"; cp -p vm1.img new; mv vm1.img old; mv new vm1.img")
		p.killCmand(t, h)
		awaitMatch(t, h, "has forgotten it.*vm1.img was replaced", "clustat", "--check")
		shell(t, h, "cd "+sharePath("pair")+"; mv old vm1.img")
		restartLibvirtd(t, h, "vm1", "s,<flag name='later'/>,,")
		awaitScript(t, h, "clustat --check")
	})
	p.step(t, "a new cmand finds it without its PID file", func(t *testing.T) {
		defer p.spared(t, h, guest)()
		forgetGuest(t, h, "vm1")
		wantFailure(t, h, "virsh start vm1", "forgotten")
		shell(t, h, "rm -f /run/libvirt/qemu/vm1.*")
		p.killCmand(t, h)
		time.Sleep(30 * time.Second)
		awaitMatch(t, h, "libvirtd has forgotten it", "clustat", "--check")
	})
	p.step(t, "the guard refuses while no status check runs", func(t *testing.T) {
		defer p.spared(t, p.host2, p.guests[1])()
		run(t, h, "clusvcadm", "--maintenance", "on")
		restartLibvirtd(t, p.host2, "vm2", unreadableStatus)
		wantFailure(t, p.host2, "virsh start vm2", "forgotten")
		wantFailure(t, p.host2, "cmand guard allow vm2; virsh start vm2", "forgotten")
		shell(t, h, "clusvcadm --maintenance off")
		awaitMatch(t, h, "vm:vm2 is impaired.*libvirtd has forgotten it", "clustat", "--check")
	})
	run(t, h, "clusvcadm", "-R", "vm:vm2")
	p.step(t, "a relocation ends it first", func(t *testing.T) {
		shell(t, h, "clusvcadm -r vm:vm1 -m "+p.host2.ClusterName()+" && ! pgrep -f '[g]uest=vm1,'")
		p.awaitGuests(t, p.host2, guest)
		awaitScript(t, h, "clustat --check")
	})
	p.step(t, "a restart shuts it down gracefully", func(t *testing.T) {
		must(t, h.Define(t.Context(), Guest{Name: "linux"}))
		shell(t, h, "virsh start linux && ccs --addvm linux --activate")
		awaitService(t, vmDeadline, "vm:linux", "started "+h.ClusterName(), h)
		eventually(t, vmDeadline, "the guest counts", counts(t, h, "linux"))
		forgetGuest(t, h, "linux")
		run(t, h, "clusvcadm", "-R", "vm:linux")
		if text, err := h.ConsoleText("linux"); !strings.Contains(text, "power button") {
			t.Errorf("the guest has not seen its power button: %v", err)
		}
		wantOutput(t, h, "virsh domstate linux", "running")
		eventually(t, vmDeadline, "the guest counts", counts(t, h, "linux"))
		run(t, h, "virsh", "suspend", "linux")
		forgetGuest(t, h, "linux")
		run(t, h, "clusvcadm", "-R", "vm:linux")
		shell(t, h, "! grep vm:linux /var/log/cmand.log | grep 'forced power-off'")
	})
	p.step(t, "it starts on no other node after its removal from cluster.conf", func(t *testing.T) {
		must(t, h.WriteFile("/root/vm1.xml", run(t, p.host2, "virsh", "dumpxml", "--inactive", "vm1"), 0o600))
		forgetGuest(t, p.host2, "vm1")
		shell(t, p.host2, "ccs --rmvm vm1 --activate")
		time.Sleep(5 * time.Second) // the node measures its guests again
		wantFailure(t, h, "virsh create /root/vm1.xml", "still runs on "+p.host2.ClusterName())
	})
}

// TestAddedBesideACutOffHost adds a guest of a host during the wait for the watchdog of that host.
func TestAddedBesideACutOffHost(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1", "early")
	unmanaged := p.guests[1:]
	p.guests = p.guests[:1]
	p.form(t, shortOutage...)
	p.place(t, p.host2, p.guests...)
	for _, w := range unmanaged {
		shell(t, p.host1, "virsh dumpxml "+w.name+" | ssh "+p.host2.ClusterName()+" 'virsh define /dev/stdin && virsh start "+w.name+"'")
	}
	awaitMatch(t, p.host1, "early would not fail over", "clustat", "--check")
	setBMCs(t, false, p.host2)
	must(t, p.host2.Cut(t.Context(), Cluster))
	awaitMatch(t, p.host1, "is unreachable", "clustat", "--check")
	try(t, p.host1, "timeout", "20", "ccs", "--addvm", "early", "--activate")
	awaitOutputWithin(t, witnessDeadline, p.host1, "which has been offline since it was added", "sh", "-c", "clustat --check; true")
	must(t, p.host2.Mend(t.Context(), Cluster))
	p.awaitGuests(t, p.host2, unmanaged[0])
}

// TestManualStartsLeaveNoMark starts guests in every way that the guard admits, and then cuts their host off. Its
// watchdog must end the guests without a reset.
func TestManualStartsLeaveNoMark(t *testing.T) {
	prereq.Long(t)
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{qcow2: true}, shortOutage...)
	h := l.host2
	wasReset := watchReset(h)
	shell(t, h, "clusvcadm -r vm:vm1 -m "+h.ClusterName())
	must(t, h.WriteFile("/etc/libvirt/hooks/qemu.d/refuse", "#!/bin/sh\n[ $2 != start -o ! -e /root/refuse ]\n", 0o755))
	for _, script := range []string{
		restartByVirsh,
		"virsh dumpxml vm1 >/root/live.xml; virsh 'destroy vm1; create /root/live.xml'", // as fence_virtd does
		"clusvcadm -Z vm1; virsh save vm1 /root/saved; virsh restore /root/saved; clusvcadm -U vm1",
		"clusvcadm -Z vm1; virsh 'snapshot-create-as vm1 s; destroy vm1'; virsh 'snapshot-revert vm1 s; snapshot-delete vm1 s'; clusvcadm -U vm1",
		"clusvcadm -d vm1; virsh start --paused vm1; virsh backup-begin vm1; while virsh -q domjobinfo vm1 | grep Backup; do sleep 1; done; virsh destroy vm1",
		"touch /root/refuse; if virsh start vm1; then exit 1; fi; rm /root/refuse",
		"clusvcadm -e vm1 -m " + h.ClusterName() + "; " + restartByVirsh,
	} {
		run(t, h, "sh", "-exc", script)
		awaitScript(t, h, "[ ! -e /run/cluster/starts/vm1 ]")
	}
	setBMCs(t, false, h)
	l.setPorts(t, false, true, h)
	awaitService(t, witnessDeadline, "vm:vm1", "started "+l.host1.ClusterName(), l.host1)
	if wasReset() || len(h.Processes(QEMU("vm1"))) > 0 {
		t.Error("host2 was reset, or still runs the guest")
	}
	l.share.set(t, storageOK, h)
}
