package lab

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// idleGuest is the script that ends the disk requests of a guest from defineAgentGuest.
const idleGuest = "ln -s /dev/null /data/null; mv /data/null /data/count; sync; mount -o remount,ro /data; "

// sendPackets is the script that makes a guest send a packet every second.
const sendPackets = "for m in failover net_failover virtio_net; do insmod /$m.ko*; done; ifconfig eth0 192.0.2.1; ping -q 192.0.2.2 & "

// TestHungGuest panics one guest, while the others do what only looks like a hang.
func TestHungGuest(t *testing.T) {
	prereq.Long(t)
	vms := ""
	for _, name := range agentGuests {
		vms += `<vm name="` + name + `" heartbeat="agent" fault_timeout="60"/>`
	}
	p := newGuestPair(t, vms)
	p.step(t, "panic, stuck agent and stopped agent", func(t *testing.T) {
		p.awaitAgents(t)
		p.inGuest(t, "db", "killall -STOP qemu-ga")
		p.inGuest(t, "app", idleGuest+"killall qemu-ga")
		owner := p.inGuest(t, "dc", "echo 0 >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger")
		panicked := time.Now().Add(time.Second)
		at, _ := awaitAnnouncement(t, p.host1, "switch the guest off")
		wantEndAt(t, owner, "dc", at)
		e := awaitEntry(t, p.host1, "dc", "recover", panicked)
		p.owner(t, "dc")
		t.Logf("after the panic, the VM is started in %v, and its agent answers in %v", e.end().Sub(panicked), time.Since(panicked))
		_, file, _ := strings.Cut(e.Reason, "saved as "+owner.ClusterName()+":")
		if image, err := owner.ReadFile(file); err != nil || !strings.HasPrefix(image, "\x89PNG") {
			t.Errorf("%+v names no screenshot: %v", e, err)
		}
		wantOutput(t, p.host1, "clustat --json", `"silent"`, `"disconnected"`)
		p.wantNoHang(t, time.Second)
		shell(t, p.host1, "clusvcadm --reset db && clusvcadm --reset app")
	})
	p.step(t, "freeze, suspend, migration, reboot, restart of libvirtd, and a guest that only sends", func(t *testing.T) {
		p.awaitAgents(t)
		run(t, p.host1, "clusvcadm", "-M", "vm:app", "-m", p.peer(p.owner(t, "app")).ClusterName())
		rebooted := p.inGuest(t, "app", "reboot -f")
		awaitScript(t, rebooted, "sleep 1; grep -a 'disk boots' "+consoleFile("app"))
		run(t, p.owner(t, "dc"), "virsh", "domfsfreeze", "dc")
		run(t, p.owner(t, "db"), "virsh", "suspend", "db")
		for _, h := range p.Hosts {
			h.Signal(syscall.SIGKILL, Named("libvirtd"))
			awaitScript(t, h, "! virsh version")
			must(t, h.Start(t.Context(), "libvirtd"))
		}
		p.inGuest(t, "app", idleGuest+sendPackets+"sleep 12; killall -STOP qemu-ga")
		awaitStatus(t, p.host1, `"silent"`)
		requests := run(t, rebooted, "virsh", "domblkstat", "app")
		p.wantNoHang(t, 75*time.Second)
		wantOutput(t, rebooted, "virsh domblkstat app", requests)
	})
}

func (p guestPair) awaitAgents(t *testing.T) {
	for _, name := range agentGuests {
		p.owner(t, name)
	}
	awaitScript(t, p.host1, `sleep 1; [ $(clustat --json | grep -o '"answering"' | wc -l) = 3 ]`)
}

// wantNoHang watches the status for some time. Only the panic may have caused a recovery.
func (p guestPair) wantNoHang(t *testing.T, during time.Duration) {
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(3 * time.Second) {
		if status := run(t, p.host1, "clustat", "--json"); strings.Contains(status, "is hung") {
			t.Fatal(status)
		}
	}
	for name, want := range map[string]int{"dc": 1, "db": 0, "app": 0} {
		p.wantRecoveries(t, name, want)
	}
}
