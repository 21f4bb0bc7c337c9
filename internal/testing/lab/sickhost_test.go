package lab

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// sickness is a fault of a host that has just booted, with its repair and the words of the alarm.
type sickness struct{ name, begin, repair, alarm string }

const systemDirs = "/etc/cluster /var/lib/cmand"

var (
	stoppedLibvirtd = sickness{"stopped libvirtd", "pkill -9 -x libvirtd", "/etc/rc.boot libvirtd", "libvirtd does not respond on host2"}
	hungLibvirtd    = sickness{"hung libvirtd", "pkill -STOP -x libvirtd", "pkill -CONT -x libvirtd", "libvirtd does not respond on host2"}
	readOnlyDisk    = sickness{"read-only disk", "for dir in " + systemDirs + "; do mount -o bind,ro $dir $dir || exit; done",
		"umount -l " + systemDirs, "host2[^ ]* cannot write its system disk"}
)

// TestSickHostOfAPair is I34 after a power failure.
func TestSickHostOfAPair(t *testing.T) { defaultCluster(t, 2).returnSick(t, stoppedLibvirtd) }

func TestSickHosts(t *testing.T) {
	prereq.Long(t)
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			p := defaultCluster(t, nodes)
			for _, fault := range []sickness{stoppedLibvirtd, hungLibvirtd, readOnlyDisk} {
				p.step(t, fault.name, func(t *testing.T) { p.returnSick(t, fault) })
			}
		})
	}
}

// returnSick cuts all power, and boots host2 with a fault. The other hosts' guests must not wait for its repair.
func (p *witnessPair) returnSick(t *testing.T, fault sickness) {
	for i, h := range p.Hosts {
		awaitScript(t, h, "! clustat --json | grep -q '\"problem\": \"[^\"]'") // the previous fault has ended
		p.place(t, h, p.guests[i])
	}
	defer p.notFenced(t, time.Now())
	for _, h := range p.Hosts {
		must(t, h.PowerOff())
	}
	must(t, p.PowerOn(t.Context()))
	for _, h := range p.Hosts {
		p.share.mount(t, h)
		run(t, h, "virsh", "capabilities") // a new libvirtd probes QEMU first
	}
	shell(t, p.host2, fault.begin)
	began := time.Now()
	for _, h := range p.Hosts {
		p.startUnit(t, h)
	}
	for i, w := range p.guests {
		if p.Hosts[i] != p.host2 {
			measured(t, "start of cmand to first write", began, w.awaitWrite(t, 2*time.Minute, began, nil).at)
		}
	}
	awaitMatch(t, p.host1, fault.alarm, "clustat", "--check")
	shell(t, p.host2, fault.repair)
	p.awaitWhole(t)
	repaired := time.Now()
	for _, w := range p.guests {
		w.awaitWrite(t, witnessDeadline, repaired, nil)
		copies := 0
		for _, h := range p.Hosts {
			copies += len(h.Processes(QEMU(w.name)))
		}
		if copies != 1 {
			t.Errorf("%s has %d processes", w.name, copies)
		}
	}
}

// TestLateStart hangs libvirtd before it has created QEMU, and replaces the cmand that had asked for the start.
func TestLateStart(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	guest := p.guests[0]
	must(t, p.host2.WriteFile("/etc/libvirt/hooks/qemu.d/hang", "#!/bin/sh\n[ $2 != prepare ] || { rm $0; pkill -STOP -x libvirtd; }\n", 0o755))
	shell(t, p.host2, "pkill -HUP -x libvirtd; clusvcadm -d vm:vm1")
	inBackground(t, p.host1, "clusvcadm -e vm:vm1 -m "+p.host2.ClusterName())
	awaitScript(t, p.host2, "[ ! -e /etc/libvirt/hooks/qemu.d/hang ]")
	p.killCmand(t, p.host2)
	awaitMatch(t, p.host1, "libvirtd", "clustat", "--check")
	for end := time.Now().Add(90 * time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		if len(p.host1.Processes(QEMU(guest.name))) > 0 {
			t.Fatal("the guest has started on host1, although host2 can still start it")
		}
	}
	shell(t, p.host2, hungLibvirtd.repair)
	guest.awaitWrite(t, witnessDeadline, time.Now(), nil)
}

// TestCableDuringShutdown replugs the cable of one host while another shuts down.
func TestCableDuringShutdown(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 3)
	host3 := p.Hosts[2]
	cutDuringShutdown := func(t *testing.T) {
		must(t, host3.Cut(t.Context(), Cluster))
		awaitMatch(t, p.host2, "is unreachable|awaits fencing", "clustat", "--check")
		shutDown(t, p.host1)
		p.awaitGuests(t, p.host2, p.guests[0])
		awaitScript(t, p.host1, "grep -q 'stays a member until the lost node returns' /var/log/cmand.log")
	}
	awaitExit := func(t *testing.T, limit time.Duration, h *Host) {
		eventually(t, limit, "cmand has left on "+h.Name, func() string {
			return map[bool]string{false: "it runs"}[len(h.Processes(Named("cmand"))) == 0]
		})
	}
	p.step(t, "the cable returns", func(t *testing.T) {
		defer p.spared(t, p.host2, p.guests[:2]...)()
		defer p.spared(t, host3, p.guests[2])()
		cutDuringShutdown(t)
		must(t, host3.Mend(t.Context(), Cluster))
		awaitExit(t, time.Minute, p.host1)
	})
	p.step(t, "a UPS stops the other host too", func(t *testing.T) {
		p.endUnit(t, p.host1)
		p.bringUp(t, p.host1)
		p.awaitWhole(t)
		p.place(t, p.host1, p.guests[0])
		setBMCs(t, false, host3)
		cutDuringShutdown(t)
		began := time.Now()
		shutDown(t, p.host2)
		awaitExit(t, 30*time.Second, p.host1)
		awaitExit(t, 30*time.Second, p.host2)
		measured(t, "second shutdown to exit of both", began, time.Now())
	})
}

// TestDiskMoveBesideReadOnlyDisk makes the other host unable to store the VM record while a disk is copied.
func TestDiskMoveBesideReadOnlyDisk(t *testing.T) {
	prereq.Long(t)
	p := newMovingPair(t)
	p.moveToShare(t)
	image := p.file(p.moves)
	move := inBackground(t, p.host1, p.nextMove("--bandwidth 4"))
	awaitStatus(t, p.host1, "is being moved to")
	shell(t, p.host2, readOnlyDisk.begin)
	awaitStatus(t, p.host1, `"copied"`)
	for range 20 {
		awaitProgress(t, image)
	}
	if out := move(); out.Exit == 0 || !strings.Contains(out.Stderr, "cannot be stored on host2") {
		t.Errorf("the move ends with %+v", out)
	}
	awaitProgress(t, image)
	shell(t, p.host2, readOnlyDisk.repair)
	awaitScript(t, p.host1, "clusvcadm --sync vm:web && clustat --check")
	shell(t, p.host1, p.nextMove(""))
	if boot := awaitProgress(t, p.file(p.moves)).Boot; boot != 1 {
		t.Errorf("the guest is in boot %d", boot)
	}
}

// TestCorosyncDiesInShutdown ends corosync while a host shuts down, and its guest still has the whole stop timeout.
func TestCorosyncDiesInShutdown(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 3)
	p.host2.Signal(syscall.SIGSTOP, Named("libvirtd")) // the migration then cannot finish
	p.Hosts[2].Signal(syscall.SIGSTOP, Named("libvirtd"))
	shutDown(t, p.host1)
	awaitScript(t, p.host1, "grep -q 'Migrating vm:vm1' /var/log/cluster/*.log")
	p.host1.Signal(syscall.SIGKILL, Named("corosync"))
	for _, h := range p.Hosts[1:] {
		h.Signal(syscall.SIGCONT, Named("libvirtd"))
	}
	awaitScript(t, p.host1, "grep -q 'the guest did not shut down' /var/log/cluster/*.log") // it ignores the power button
	must(t, p.host1.PowerOff())
	p.guests[0].awaitWrite(t, witnessDeadline, time.Now(), nil)
}

// TestHungISOServer hangs the share of a CD image on both hosts, and cuts the power of the VM's host.
func TestHungISOServer(t *testing.T) {
	prereq.Long(t)
	p, isos := newWitnessPair(t), newShare(t, "isos")
	must(t, os.WriteFile(isos.dir+"/data/web.iso", make([]byte, 1<<20), 0o644))
	for _, h := range p.Hosts {
		isos.mount(t, h)
	}
	web := p.addWriter(t, "web", "<disk type='file' device='cdrom'><source file='"+sharePath(isos.name)+"/web.iso'/><target dev='hdc' bus='ide'/></disk>")
	optional := p.addWriter(t, "optional", "<disk type='file' device='cdrom'><source file='"+sharePath(isos.name)+"/web.iso' startupPolicy='optional'/><target dev='hdc' bus='ide'/></disk>")
	p.form(t)
	p.place(t, p.host1, web, optional)
	hung := isos.set(t, storageHung, p.Hosts...)
	defer isos.set(t, storageOK, p.Hosts...)
	awaitMatch(t, p.host2, "isos", "clustat", "--check")
	awaitOutputWithin(t, 2*time.Minute, p.host2, "virsh change-media web hdc --eject", "sh", "-c", "cmand doctor; true")
	p.spared(t, p.host1, web)()
	must(t, p.host1.PowerOff())
	measured(t, "hang to first write", hung, p.awaitGuests(t, p.host2, web))
	optional.awaitWrite(t, time.Minute, hung, p.host2)
	wantOutput(t, p.host2, "clustat --history", "the CD drive is empty")
	wantOutput(t, p.host2, "virsh dumpxml --inactive web", "web.iso")
	p.step(t, "the guest can move, restart and get its image back", func(t *testing.T) {
		isos.set(t, storageOK, p.host1)
		must(t, p.host1.PowerOn(t.Context()))
		isos.mount(t, p.host1)
		p.bringUp(t, p.host1)
		p.awaitWhole(t)
		shell(t, p.host2, "clusvcadm -R vm:web")
		p.place(t, p.host1, web)
		shell(t, p.host1, "clusvcadm -R vm:web")
		wantOutput(t, p.host1, "virsh domblklist web", "web.iso")
		p.place(t, p.host1, optional)
		wantOutput(t, p.host1, "clusvcadm -R vm:optional >/dev/null && virsh domblklist optional", "web.iso")
		shell(t, p.host1, `set -e; virsh change-media optional hdc --eject --force; clusvcadm --sync vm:optional; clusvcadm -R vm:optional
			! virsh domblklist optional | grep web.iso`)
	})
}

// TestShutdownWithoutUplink shuts down the only host on which a VM's bridge has a port.
func TestShutdownWithoutUplink(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t)
	for _, h := range p.Hosts {
		run(t, h, "ip", "link", "add", "br9", "up", "type", "bridge")
	}
	must(t, ip(t.Context(), fmt.Sprintf("link add %s-br9 up type veth peer name eth9 netns %d\n", p.host1.Name, p.host1.pid())))
	shell(t, p.host1, "ip link set eth9 master br9 up")
	web := p.addWriter(t, "web", "<interface type='bridge'><source bridge='br9'/><model type='virtio'/><rom enabled='no'/></interface>")
	p.form(t)
	p.place(t, p.host1, web)
	awaitMatch(t, p.host1, "br9 has no uplink port", "clustat", "--check")
	wantFailure(t, p.host1, "clusvcadm -M vm:web -m "+p.host2.ClusterName())
	defer p.spared(t, p.host2, web)()
	shutDown(t, p.host1)
	p.awaitGuests(t, p.host2, web)
}

// TestServiceWithoutDiskRetries lets the start of a service fail on both hosts for a while, as when its database reboots.
func TestServiceWithoutDiskRetries(t *testing.T) {
	prereq.Long(t)
	p := newServicePair(t, "", `<service name="client" autostart="0"><script name="client" file="/root/client"><action name="status" interval="1"/></script></service>`)
	const script = "#!/bin/sh\ncase $1 in\nstart) [ ! -e /run/nodb ] && touch /run/client ;;\nstop) rm -f /run/client ;;\nstatus) [ -e /run/client ] || exit 3 ;;\nesac\n"
	onBoth := func(command string) {
		for _, h := range p.Hosts {
			shell(t, h, command)
		}
	}
	for _, h := range p.Hosts {
		must(t, h.WriteFile("/root/client", script, 0o755))
	}
	shell(t, p.host1, "clusvcadm -e client")
	onBoth("touch /run/nodb; rm -f /run/client")
	awaitMatch(t, p.host1, "the cluster repeats the start", "clustat", "--check")
	onBoth("rm /run/nodb")
	awaitOutputWithin(t, time.Minute, p.host1, "started", "clustat", "-s", "client")

	onBoth("touch /run/nodb")
	wantFailure(t, p.host1, "clusvcadm -R client")
	onBoth("rm /run/nodb")
	time.Sleep(20 * time.Second)
	wantOutput(t, p.host1, "clustat -s client", "stopped")
}
