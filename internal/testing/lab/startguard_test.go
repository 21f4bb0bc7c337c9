package lab

import (
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/host/startguard"
	"fangnetz/internal/testing/prereq"
)

// TestOtherTools is the short form of TestStartGuard, TestBusyVM and TestMoveDisk.
func TestOtherTools(t *testing.T) {
	p := newToolPair(t, 2)
	p.configure(t)
	p.bringUp(t, p.Hosts...)
	awaitScript(t, p.host1, "clusvcadm -e vm:web && clusvcadm --sync vm:web")
	p.refusePlaybook(t)
	p.holdDelaysDrain(t)
	wantOutput(t, p.host1, "clusvcadm --move-disk vm:web --to "+lunPath("spare"), "now uses "+lunPath("spare"))
	if old, now := sectorIn(t, p.luns["web"].file), awaitProgress(t, p.luns["spare"].file); now.Boot != 1 || now.Count <= old.Count {
		t.Errorf("the new image has %+v, and the old one %+v", now, old)
	}
}

// refusePlaybook needs web on host1.
func (p *toolPair) refusePlaybook(t *testing.T) {
	wantFailure(t, p.host2, "virsh define /root/web.xml && virsh start web",
		"vm:web is started on "+p.host1.ClusterName(), "clusvcadm --migrate vm:web -m "+p.host2.ClusterName())
	p.wantOnlyOn(t, "web", p.host1, 1)
}

// awaitGuard waits until libvirt runs the guard's hook on some hosts.
func awaitGuard(t *testing.T, hosts ...*Host) {
	t.Helper()
	awaitOnEach(t, "[ -x "+startguard.HookFile+" -a ! -e /run/cluster/guard/unloaded ]", hosts...)
}

// turnOffGuard changes the running cluster of some hosts, and waits until they have removed the hook.
func turnOffGuard(t testing.TB, hosts ...*Host) {
	t.Helper()
	run(t, hosts[0], "ccs", "-i", "--change", "rm", "start_guard=0")
	awaitOnEach(t, "[ ! -e "+startguard.HookFile+" ]", hosts...)
}

// These sed programs turn the definition of web into that of another domain.
const (
	withoutUUID = "/<uuid>/d;"
	asCopy      = "s,<name>web,<name>copy,;"
	onSpare     = "s,mapper/web,mapper/spare,;"
)

func createEdited(edits string) string {
	return "sed '" + edits + "' /root/web.xml >/root/edited.xml && virsh create /root/edited.xml"
}

// TestStartGuard has other tools ask libvirt for a second copy of a guest on a LUN.
func TestStartGuard(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	p.form(t, withoutGuard...)
	shell(t, p.host1, "clusvcadm -e vm:web && clusvcadm --sync vm:web")
	p.step(t, "one change turns it on", func(t *testing.T) {
		wantOutput(t, p.host1, "cmand doctor; ccs --change rm start_guard=1", "ccs --change rm start_guard=1")
		awaitGuard(t, p.Hosts...)
	})
	p.step(t, "playbook", p.refusePlaybook)
	p.step(t, "other names", p.refuseOtherNames)
	p.step(t, "migrations", p.guardMigrations)
	p.step(t, "manual procedures", p.allowProcedures)
	p.step(t, "without cmand", p.guardWithoutCmand)
	p.step(t, "off", func(t *testing.T) {
		shell(t, p.host1, "ccs --change rm start_guard=0")
		awaitScript(t, p.host2, "[ ! -e "+startguard.HookFile+" -a -x /etc/libvirt/hooks/qemu ]")
	})
}

func (p *toolPair) refuseOtherNames(t *testing.T) {
	shell(t, p.host2, "virsh undefine web; ln -s /dev/mapper/web /root/link; cp -a /dev/mapper/web /dev/alias")
	wantFailure(t, p.host2, createEdited(asCopy+onSpare), "has its UUID", p.host1.ClusterName())
	for _, path := range []string{lunPath("web"), "/root/link", "/dev/alias"} {
		wantFailure(t, p.host2, createEdited(asCopy+withoutUUID+"s,/dev/mapper/web,"+path+","), "has one of its disks")
	}
	shell(t, p.host2, createEdited(asCopy+withoutUUID+onSpare)+" && virsh destroy copy")
	// Terraform defines the VM again with a new UUID, which must not block the node.
	wantFailure(t, p.host2, "sed '"+withoutUUID+"' /root/web.xml | virsh define /dev/stdin && virsh start web")
	awaitScript(t, p.host2, "! virsh dominfo web")
	p.wantOnlyOn(t, "web", p.host1, 1)
}

func (p *toolPair) guardMigrations(t *testing.T) {
	// The site's hook can refuse a migration, and keeps the target's QEMU in the state "starting up" for a while.
	hook := "#!/bin/sh\ncase $2 in migrate) [ ! -e /root/refuse ];; prepare) sleep 1;; esac\n"
	must(t, p.host2.WriteFile("/etc/libvirt/hooks/qemu", hook, 0o755))
	shell(t, p.host1, "virsh migrate --offline --persistent web qemu+ssh://"+p.host2.ClusterName()+"/system")
	wantFailure(t, p.host2, "virsh start web", "web prepare", "refuses this start")
	run(t, p.host2, "touch", "/root/refuse")
	wantFailure(t, p.host1, migrateTo("web", p.host2), "Hook script")
	wantFailure(t, p.host2, "rm /root/refuse; virsh start --paused web", "the cluster refuses this", "clusvcadm --migrate")
	wantFailure(t, p.host1, migrateTo("web", p.host2), "refuses this migration")
	wantFailure(t, p.host2, "virsh start --paused web", "refuses this start")
	shell(t, p.host1, "ccs --change rm status_poll_interval=1 && clusvcadm -M vm:web -m "+p.host2.ClusterName())
	p.wantOnlyOn(t, "web", p.host2, 1)
	run(t, p.host1, "clusvcadm", "-M", "vm:web", "-m", p.host1.ClusterName())
	p.wantOnlyOn(t, "web", p.host1, 1)
	if history := run(t, p.host1, "clustat", "--history"); strings.Contains(history, "doubled") {
		t.Errorf("a false alarm:\n%s", history)
	}
}

func (p *toolPair) allowProcedures(t *testing.T) {
	shell(t, p.host1, "virsh dumpxml web >/root/live.xml && virsh destroy web && virsh create /root/live.xml") // as fence_virtd does
	p.wantOnlyOn(t, "web", p.host1, 2)
	const saved = SharedDir + "/web.saved"
	shell(t, p.host1, "clusvcadm -Z vm:web && virsh save web "+saved)
	wantFailure(t, p.host2, "virsh restore "+saved, "refuses this start")
	shell(t, p.host1, "virsh restore "+saved+" && clusvcadm -U vm:web")
	p.wantOnlyOn(t, "web", p.host1, 2)

	shell(t, p.host1, "clusvcadm -d vm:web && virsh start web && clusvcadm -e vm:web")
	p.wantOnlyOn(t, "web", p.host1, 3)

	const playbook = "virsh define /root/db.xml && virsh start db"
	first, second := inBackground(t, p.host1, playbook), inBackground(t, p.host2, playbook)
	if first().Exit+second().Exit == 0 {
		t.Fatal("a playbook has started a disabled VM on both nodes")
	}
	run(t, p.host1, "clusvcadm", "-d", "vm:db")
}

func (p *toolPair) guardWithoutCmand(t *testing.T) {
	unrelated := createEdited(asCopy+withoutUUID+onSpare) + " && virsh destroy copy"
	p.host2.Signal(syscall.SIGSTOP, Named("cmand"))
	refused := inBackground(t, p.host2, "virsh create /root/web.xml")
	shell(t, p.host2, unrelated)
	out := refused()
	p.host2.Signal(syscall.SIGCONT, Named("cmand"))
	if out.Exit == 0 || !strings.Contains(out.Stderr, "cmand does not answer") {
		t.Fatalf("a start while cmand hangs: %+v", out)
	}

	shutDown(t, p.host2)
	awaitScript(t, p.host2, "! pidof cmand")
	shell(t, p.host2, "sync")
	allSucceed(t, p.host2.PowerOff(), p.host2.PowerOn(t.Context()))
	wantFailure(t, p.host2, "virsh create /root/db.xml", "cmand is not running", "cmand guard allow db")
	shell(t, p.host2, unrelated+" && cmand guard allow vm:db && virsh create /root/db.xml && virsh destroy db")
	wantFailure(t, p.host2, "virsh create /root/db.xml", "cmand is not running")
	p.bringUp(t, p.host2)
	awaitScript(t, p.host1, "clustat --history vm:db | grep guard-override")
	p.wantOnlyOn(t, "web", p.host1, 3)
}
