package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/testing/prereq"
)

// unmount takes the share of a guest from a host, and leaves a copy of the image under the mount point.
func (w writer) unmount(t *testing.T, h *Host) {
	t.Helper()
	shell(t, h, "set -e; cp "+w.image()+" /root/copy.img; umount -l "+sharePath(w.share.name)+"; mv /root/copy.img "+w.image())
}

// refusesMoves requires that no request moves a guest from host1 to host2, and that the cause is named.
func (l *outageLab) refusesMoves(t *testing.T, w writer, cause string) {
	t.Helper()
	vm, target, boots := "vm:"+w.name, l.host2.ClusterName(), w.checkHistory(t)
	// The migration comes first, so that no earlier check has found the fault.
	for _, request := range [][]string{{"-M", vm, "-m", target}, {"-r", vm, "-m", target}, {"-r", vm}} {
		out := try(t, l.host1, append([]string{"clusvcadm"}, request...)...)
		dry := try(t, l.host1, append([]string{"clusvcadm", "--dry-run"}, request...)...)
		if out.Exit == 0 || dry.Exit != out.Exit || !strings.Contains(dry.Stdout, cause) || !strings.Contains(dry.Stdout, "ineligible") {
			t.Fatalf("clusvcadm %v: exit status %d, %s; its dry run: exit status %d, %s", request, out.Exit, out.Stdout, dry.Exit, dry.Stdout)
		}
	}
	if history := try(t, l.host1, "clustat", "--history", vm).Stdout; strings.Count(history, cause) < 3 {
		t.Errorf("the history does not name %q for each request:\n%s", cause, history)
	}
	if a := w.awaitWrite(t, time.Minute, time.Now(), l.host1); a.boot != boots {
		t.Errorf("%s has restarted", w.name)
	}
}

// TestOldCopy has a host that has not mounted a share, and finds an old image under the mount point.
func TestOldCopy(t *testing.T) {
	prereq.Long(t)
	l := newOutageLab(t, 2)
	web, moved := l.guest(t, writer{name: "web"}), l.guest(t, writer{name: "moved"})
	lacking, failing := l.guest(t, writer{name: "lacking"}), l.guest(t, writer{name: "failing"})
	neighbor := l.guest(t, writer{name: "neighbor", share: moved.share})
	l.form(t, "")
	l.enable(t, web, moved, neighbor, lacking, failing)
	notMounted := "the shared file system " + sharePath("web") + " is not mounted"

	lacking.share.set(t, storageAbsent, l.host2)
	l.refusesMoves(t, lacking, "does not exist")
	failing.share.set(t, storageFailing, l.host2)
	l.refusesMoves(t, failing, "input/output error")
	web.unmount(t, l.host2)
	l.refusesMoves(t, web, notMounted)

	// A repair counts at once, although the probe of the mount for another VM still fails.
	shell(t, l.host2, "umount -l "+sharePath(moved.share.name))
	l.refusesMoves(t, neighbor, "does not exist")
	moved.share.mount(t, l.host2)
	run(t, l.host1, "clusvcadm", "-M", "vm:neighbor", "-m", l.host2.ClusterName())
	lacking.share.set(t, storageOK, l.host2)
	run(t, l.host1, "clusvcadm", "-r", "vm:lacking")

	// A hook may supply a missing disk, but not an old one.
	hook := "#!/bin/sh\ncase $1.$2 in web.prepare | web.migrate) cp -n /root/old.img " + web.image() + ";; esac\nexit 0\n"
	shell(t, l.host2, "set -e; mkdir -p /etc/libvirt/hooks; mv "+web.image()+" /root/old.img")
	allSucceed(t, l.host2.WriteFile("/etc/libvirt/hooks/qemu", hook, 0o755))
	l.host2.Signal(syscall.SIGHUP, Named("libvirtd"))
	out := try(t, l.host1, "clusvcadm", "--drain", l.host1.ClusterName())
	if out.Exit == 0 || !strings.Contains(out.Stdout, notMounted) || !strings.Contains(out.Stdout, "aborted before the switchover") {
		t.Errorf("the drain: exit status %d, %s", out.Exit, out.Stdout)
	}
	run(t, l.host1, "clusvcadm", "--undrain", l.host1.ClusterName())
	web.continues(t, time.Now(), l.host1)

	run(t, l.host2, "rm", web.image()) // the hook supplies it again, for the first start
	allSucceed(t, l.host1.PowerOff())
	cut := time.Now()
	l.awaitIncident(t, web, notMounted)
	if n := l.host2.Signal(0, QEMU(web.name)); n != 0 {
		t.Errorf("%d QEMUs run on the old copy", n)
	}
	run(t, l.host2, "clusvcadm", "-d", "vm:web")
	if out := try(t, l.host2, "clusvcadm", "-e", "vm:web", "-m", l.host2.ClusterName()); out.Exit == 0 {
		t.Errorf("the VM was enabled on the old copy: %s", out.Stdout)
	}
	l.awaitIncident(t, web, notMounted)
	web.share.mount(t, l.host2)
	measured(t, "mount to next write", time.Now(), web.restarted(t, time.Minute, cut, l.host2))

	// An administrator really moves a disk.
	moved.awaitWrite(t, time.Minute, cut, l.host2)
	run(t, l.host2, "clusvcadm", "-d", "vm:moved")
	moved.unmount(t, l.host2)
	if out := try(t, l.host2, "clusvcadm", "-e", "vm:moved"); out.Exit == 0 {
		t.Fatalf("the VM was enabled on the local file: %s", out.Stdout)
	}
	shell(t, l.host2, "set -e; clusvcadm -d vm:moved; cmand record restore --moved-disks vm:moved current; clusvcadm -e vm:moved; clusvcadm -R vm:moved")
}

// TestLocalCopy has guests whose disks were never shared, and a second host with an old file of the same name.
func TestLocalCopy(t *testing.T) {
	prereq.Long(t)
	l := newOutageLab(t, 2)
	web, unused := l.guest(t, writer{name: "web"}), l.guest(t, writer{name: "unused"})
	for _, w := range l.guests {
		for _, h := range l.Hosts {
			shell(t, h, fmt.Sprintf("set -e; mkdir -p %s; cp %s/%s/data/%[3]s.img %[1]s", sharePath(w.share.name), SharedDir, w.name))
		}
	}
	l.shares, l.guests = nil, nil // no host mounts them
	l.form(t, "")
	const cause = "is a local copy, but the VM's disk is on host1"
	wantOff := func(h *Host, w writer) {
		t.Helper()
		if n := h.Signal(0, QEMU(w.name)); n != 0 {
			t.Fatalf("%s runs on the old copy of %s", w.name, h.Name)
		}
	}

	try(t, l.host1, "clusvcadm", "-e", "vm:unused", "-m", l.host2.ClusterName())
	wantOff(l.host2, unused)
	run(t, l.host1, "clusvcadm", "-d", "vm:unused")
	shell(t, l.host1, "cmand record restore --moved-disks vm:unused current") // accepts only the copy of host1
	try(t, l.host2, "clusvcadm", "-e", "vm:unused")
	wantOff(l.host2, unused)
	run(t, l.host1, "clusvcadm", "-d", "vm:unused")

	enable(t, l.host1, web.name)
	run(t, l.host1, "clusvcadm", "--sync", "vm:web")
	if out := try(t, l.host1, "clusvcadm", "-r", "vm:web"); out.Exit == 0 || l.host1.Signal(0, QEMU(web.name)) != 1 {
		t.Fatalf("the relocation: exit status %d, %s", out.Exit, out.Stdout)
	}

	// A restore on the VM's own host needs no command.
	shell(t, l.host1, fmt.Sprintf("set -e; clusvcadm -d vm:web; cp -p %s %[1]s.new; mv %[1]s.new %[1]s; clusvcadm -e vm:web; clusvcadm --sync vm:web", web.image()))

	allSucceed(t, l.host1.PowerOff())
	l.awaitIncident(t, web, cause)
	wantOff(l.host2, web)
	shell(t, l.host2, "set -e; "+vmrecord.MovedCommand("vm:web")+"; clusvcadm -R vm:web")
	if n := l.host2.Signal(0, QEMU(web.name)); n != 1 {
		t.Errorf("%d QEMUs run on the accepted copy; want 1", n)
	}
}
