package lab

import (
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// stopCluster stops a host's cmand in order. The host stays on, and keeps its unmanaged guests.
func (p *witnessPair) stopCluster(t *testing.T, h *Host) {
	t.Helper()
	shell(t, h, signalStops)
	p.endUnit(t, h)
	awaitScript(t, p.other(h), "clustat | grep '"+h.ClusterName()+".*Offline'")
}

// other returns the first host that is not h.
func (p *witnessPair) other(h *Host) *Host {
	if h == p.host1 {
		return p.host2
	}
	return p.host1
}

// wantCopies requires that a guest has that many QEMUs on all hosts together.
func (p *witnessPair) wantCopies(t *testing.T, name string, want int) {
	t.Helper()
	got := 0
	for _, h := range p.Hosts {
		got += len(h.Processes(QEMU(name)))
	}
	if got != want {
		t.Fatalf("%s has %d QEMUs; want %d", name, got, want)
	}
}

// TestAddedBesideAnAbsentHost adds VMs to three nodes, of which one has left the cluster in order.
func TestAddedBesideAnAbsentHost(t *testing.T) {
	prereq.Long(t)
	const waits = "which has been offline since it was added; start cmand there"
	p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1", "there", "here", "late", "halted")
	there, here, late, halted, absent := p.guests[1], p.guests[2], p.guests[3], p.guests[4], p.Hosts[2]
	p.guests = p.guests[:1]
	p.form(t)
	defer p.notFenced(t, time.Now())
	add := func(t *testing.T, w writer) { run(t, p.host1, "ccs", "--addvm", w.name, "--activate") }
	shell(t, p.host1, "virsh dumpxml there | ssh "+absent.ClusterName()+" 'virsh define /dev/stdin && virsh start there' && virsh start here")
	there.awaitWrite(t, vmDeadline, time.Now(), absent)
	here.awaitWrite(t, vmDeadline, time.Now(), p.host1)
	p.stopCluster(t, absent)

	p.step(t, "a guest on a member is adopted at once", func(t *testing.T) {
		defer p.spared(t, p.host1, here)()
		add(t, here)
	})
	p.step(t, "a guest on the absent host is not started again", func(t *testing.T) {
		defer p.spared(t, absent, there)()
		add(t, there)
		wantFailure(t, p.host1, "clusvcadm -e vm:there")
		wantFailure(t, p.host1, "virsh start there", "may be running on "+absent.ClusterName())
		awaitCheck(t, p.host2, absent.ClusterName()+" answers, and may be running")
		p.wantCopies(t, there.name, 1)
		p.bringUp(t, absent)
	})
	p.step(t, "the VM starts when the BMC reports the host off", func(t *testing.T) {
		p.place(t, p.host1, there)
		p.stopCluster(t, absent)
		absent.Signal(syscall.SIGKILL, Named("sshd")) // it cannot say which guests it runs
		add(t, late)
		awaitCheck(t, p.host2, waits)
		p.wantCopies(t, late.name, 0)
		must(t, absent.PowerOff())
		late.awaitWrite(t, vmDeadline, time.Time{}, nil)
	})
	p.step(t, "a host that has announced its shutdown may still run the guest", func(t *testing.T) {
		p.bringUp(t, absent)
		p.awaitWhole(t)
		shutDown(t, absent)
		awaitScript(t, absent, "! pidof cmand")
		pullCord(t, absent)
		add(t, halted)
		awaitCheck(t, p.host2, waits)
		p.wantCopies(t, halted.name, 0)
		shell(t, p.host1, "echo absolutely | fence_ack_manual "+absent.ClusterName())
		halted.awaitWrite(t, vmDeadline, time.Time{}, nil)
	})
}
