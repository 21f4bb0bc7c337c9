package lab

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// ufwLimit has the rules of "ufw limit ssh".
const ufwLimit = `set -e; new='-A INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent'
iptables $new --set; iptables $new --update --seconds 30 --hitcount 6 -j REJECT`

// exceedSSHLimit gives a host a limit on SSH connections, and uses it up from another host.
func exceedSSHLimit(t *testing.T, from, to *Host) {
	shell(t, to, ufwLimit)
	wantFailure(t, from, "for i in 1 2 3 4 5 6; do bash -c ': </dev/tcp/"+to.ClusterName()+"/22'; done", "refused")
}

// TestShutdownWithFullRun requires that the guests of a host with a full /run migrate.
func TestShutdownWithFullRun(t *testing.T) {
	prereq.Long(t)
	p, images := newWitnessPair(t, "web", "db"), newShare(t, "qcow")
	images.mount(t, p.host1)
	images.mount(t, p.host2)
	// db has a checkpoint, as after a backup.
	shell(t, p.host1, fmt.Sprintf("qemu-img create -f qcow2 %s 1M && virsh attach-disk db %[1]s vdb --subdriver qcow2 --cache none --config", sharePath(images.name)+"/data.qcow2"))
	p.form(t)
	p.place(t, p.host1, p.guests...)
	shell(t, p.host1, "virsh checkpoint-create-as db backup --diskspec vdb,checkpoint=bitmap")
	defer p.spared(t, p.host2, p.guests...)()
	// No page becomes free when a guest leaves, because the loop takes it.
	shell(t, p.host1, "mount -o remount,size=16m /run && ! cat /dev/zero >/run/filler")
	shell(t, p.host1, "setsid sh -c 'while sleep 0.05; do cat /dev/zero >>/run/filler; done' >/dev/null 2>&1 &")
	run(t, p.host1, "clusvcadm", "-M", "vm:web", "-m", p.host2.ClusterName())
	shutDown(t, p.host1)
	p.awaitGuests(t, p.host2, p.guests...)
}

// TestShutdownWithSSHLimit shuts a host down while its peers refuse its SSH connections for 30 s.
func TestShutdownWithSSHLimit(t *testing.T) {
	prereq.Long(t)
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			p := witnessPairIn(t, rack(t, nodes, programs(t)...), "g1", "g2", "g3", "g4", "g5", "g6", "g7")
			p.form(t)
			p.place(t, p.host1, p.guests...)
			for _, h := range p.Hosts[1:] {
				exceedSSHLimit(t, p.host1, h)
			}
			began := time.Now()
			shutDown(t, p.host1)
			awaitMatch(t, p.host2, "connection refused", "clustat", "--history")
			p.awaitExit(t, p.host1)
			measured(t, "the shutdown", began, time.Now())
			for _, w := range p.guests {
				if a := w.awaitWrite(t, vmDeadline, time.Now(), nil); a.boot != 1 {
					t.Errorf("%s has restarted", w.name)
				}
			}
		})
	}
	t.Run("the peer follows", func(t *testing.T) {
		p := newWitnessPair(t, "web")
		p.form(t)
		p.place(t, p.host1, p.guests...)
		exceedSSHLimit(t, p.host1, p.host2)
		shutDown(t, p.host1)
		awaitStatus(t, p.host2, "the migration is repeated after a pause")
		began := time.Now()
		shutDown(t, p.host2)
		p.awaitExit(t, p.host1)
		measured(t, "the stop of the cluster", began, time.Now())
	})
}

// TestShutdownBeforeTheProbes shuts a host down after both daemons have restarted, while the peer's libvirtd hangs.
// The host must outwait the peer's first probe and stop its guest, instead of being fenced with it.
func TestShutdownBeforeTheProbes(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "web")
	p.form(t)
	p.place(t, p.host1, p.guests...)
	defer p.notFenced(t, time.Now())
	p.host2.Signal(syscall.SIGSTOP, Named("libvirtd"))
	for _, h := range p.Hosts {
		h.Signal(syscall.SIGKILL, Named("cmand"))
	}
	for _, h := range p.Hosts {
		p.awaitExit(t, h)
		p.startUnit(t, h)
	}
	p.awaitWhole(t)
	awaitStatus(t, p.host1, "uninitialized")
	shutDown(t, p.host1)
	p.awaitExit(t, p.host1)
	if len(p.host1.Processes(QEMU("web"))) > 0 {
		t.Fatal("cmand has exited on host1 while its guest still runs")
	}
	p.host2.Signal(syscall.SIGCONT, Named("libvirtd"))
	p.awaitGuests(t, p.host2, p.guests...)
}

func (p *witnessPair) awaitExit(t *testing.T, h *Host) {
	t.Helper()
	eventually(t, witnessDeadline, "cmand exits on "+h.Name, func() string {
		if len(h.Processes(Named("cmand"))) > 0 {
			return "it runs"
		}
		return ""
	})
}
