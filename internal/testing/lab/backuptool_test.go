package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// defineAgentGuest defines a Linux guest with the QEMU guest agent and two qcow2 disks in a shared directory. It
// counts only while it can write to its file system.
func defineAgentGuest(t *testing.T, h *Host, name, dir string) {
	shell(t, h, fmt.Sprintf(`set -e; mkdir -p /root/agent/bin; cd /root/agent; cp /usr/sbin/qemu-ga bin
ldd bin/qemu-ga | grep -o '/[^ ]*' | cpio --quiet -pdL .
{ cat %s/initrd; find . | cpio --quiet -o -H newc | gzip -1; } >%s/initrd
mkfs.ext4 -q /root/fs.img 16M; qemu-img convert -O qcow2 /root/fs.img %[2]s/vda.qcow2; qemu-img create -q -f qcow2 %[2]s/vdb.qcow2 4M`, guestDir, dir))
	devices := "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>"
	for _, disk := range []string{"vda", "vdb"} {
		devices += fmt.Sprintf("<disk type='file' device='disk'><driver name='qemu' type='qcow2' cache='none'/><source file='%s/%s.qcow2'/><target dev='%[2]s'/></disk>", dir, disk)
	}
	text := strings.NewReplacer(guestDir+"/initrd", dir+"/initrd", "</devices>", devices+"</devices>").Replace(Guest{Name: name, Memory: 128}.XML())
	must(t, h.WriteFile("/root/"+name+".xml", text, 0o644))
	run(t, h, "virsh", "define", "/root/"+name+".xml")
}

// backupPair is a pair whose guest, linux, is backed up with a site's own script.
type backupPair struct {
	*witnessPair
	dir string
}

// awaitCount waits until the guest has written to its file system on a host.
func (p backupPair) awaitCount(t *testing.T, h *Host) {
	t.Helper()
	awaitService(t, witnessDeadline, "vm:linux", "started "+h.ClusterName(), h)
	before, _ := h.Console("linux")
	eventually(t, vmDeadline, "the guest counts on "+h.Name, func() string {
		if now, _ := h.Console("linux"); len(now) < len(before)+5 {
			return "it does not"
		}
		return ""
	})
}

// siteBackup continues its chain while the VM has the checkpoint of the last backup.
const siteBackup = `#!/bin/sh -e
last=$(grep -so 'virtnbdbackup\.[0-9]*' $1/linux.cpt | tail -n 1) level=inc
virsh checkpoint-info linux "$last" >/dev/null 2>&1 || { rm -rf $1; level=full; }
virtnbdbackup -U qemu:///system -d linux -l $level -n -o $1
clusvcadm --sync vm:linux
`

func (p backupPair) backup() string {
	return "clusvcadm --hold vm:linux -- /root/site-backup " + p.dir + "/backup 2>&1"
}

// beginMigration starts a migration, and returns during its transfer.
func (p backupPair) beginMigration(t *testing.T, from *Host, command string) (result func() Output) {
	run(t, from, "virsh", "migrate-setspeed", "linux", "20")
	result = inBackground(t, from, command)
	awaitScript(t, from, "virsh domjobinfo linux | grep 'Memory processed'")
	return result
}

// TestBackupTool runs the real virtnbdbackup and guest agent beside migrations and a failover.
func TestBackupTool(t *testing.T) {
	prereq.Long(t)
	prereq.Programs(t, "virtnbdbackup", "qemu-ga")
	p := backupPair{witnessPair: newWitnessPair(t), dir: sharePath("pair")}
	for _, h := range p.Hosts {
		installBackupScript(t, h)
		must(t, h.WriteFile("/root/site-backup", siteBackup, 0o755))
	}
	defineAgentGuest(t, p.host1, "linux", p.dir)
	p.form(t)
	shell(t, p.host1, "virsh start linux && ccs --addvm linux --activate")
	p.awaitCount(t, p.host1)
	p.step(t, "the server hangs during the freeze", p.hangDuringFreeze)
	p.step(t, "a timer on each node during a migration", func(t *testing.T) {
		wantOutput(t, p.host1, p.backup(), "Backup level: [full]")
		migration := p.beginMigration(t, p.host1, "clusvcadm -M vm:linux -m "+p.host2.ClusterName())
		source := inBackground(t, p.host1, p.backup())
		wantOutput(t, p.host2, p.backup(), "Backup level: [inc]")
		if must(t, migration().Err()); source().Exit != 253 {
			t.Fatalf("the backup on the source: %+v", source())
		}
	})
	p.step(t, "freezes", p.freezeDuringMoves)
	p.step(t, "failover", func(t *testing.T) {
		wantOutput(t, p.host1, p.backup(), "Backup level: [inc]") // this bitmap is only in memory; the earlier ones are in the image
		must(t, p.host1.PowerOff())
		p.awaitCount(t, p.host2)
		shell(t, p.host2, "virtnbdbackup -U qemu:///system -d linux -l full -n -o "+p.dir+"/plain")
		wantOutput(t, p.host2, p.backup(), "Backup level: [full]")
		wantOutput(t, p.host2, p.backup(), "Backup level: [inc]")
		if n := strings.Count(run(t, p.host2, "cat", "/var/log/cmand.log"), "have lost their bitmaps"); n != 1 {
			t.Errorf("the broken checkpoints were dropped %d times; want once", n)
		}
	})
	p.step(t, "disk moves", func(t *testing.T) {
		p.bringUp(t, p.host1)
		p.awaitWhole(t)
		shell(t, p.host1, "clusvcadm --move-disk linux --disk vda --to "+p.dir+"/moved.qcow2")
		wantOutput(t, p.host2, p.backup(), "Backup level: [inc]")
		wantOutput(t, p.host1, "clusvcadm --move-disk linux --disk vdb --to "+p.dir+"/moved.raw 2>&1", "the next backup must be a full one")
		wantOutput(t, p.host2, p.backup(), "Backup level: [full]")
		p.awaitCount(t, p.host2)
	})
}

// hangDuringFreeze requires that vm-backup thaws the guest without the server.
func (p backupPair) hangDuringFreeze(t *testing.T) {
	server := newShare(t, "backup")
	server.mount(t, p.host1)
	defer server.set(t, storageOK, p.host1)
	must(t, p.host1.WriteFile("/root/hanging/virsh", strings.Replace(hangingVirsh, "backup-begin", "domfsfreeze", 1), 0o755))
	result := inBackground(t, p.host1, "PATH=/root/hanging:$PATH clusvcadm --hold vm:linux -- /root/vm-backup linux /srv/backup/linux")
	awaitScript(t, p.host1, "test -e /root/hangs")
	p.awaitCount(t, p.host1)
	server.set(t, storageOK, p.host1)
	must(t, result().Err())
}

// freezeDuringMoves needs the guest on host2, and leaves it on host1.
func (p backupPair) freezeDuringMoves(t *testing.T) {
	migration := p.beginMigration(t, p.host2, "clusvcadm -M vm:linux -m "+p.host1.ClusterName())
	wantFailure(t, p.host2, "virtnbdbackup -U qemu:///system -d linux -l copy -n -o "+p.dir+"/unheld", "Freezed")
	must(t, migration().Err())
	p.awaitCount(t, p.host1)

	turnOffGuard(t, p.Hosts...)
	shell(t, p.host1, "virsh domfsfreeze linux && "+migrateTo("linux", p.host2))
	p.awaitCount(t, p.host2)
	run(t, p.host1, "ccs", "--change", "rm", "start_guard=1")

	run(t, p.host2, "virsh", "domfsfreeze", "linux")
	drain := inBackground(t, p.host1, "clusvcadm --drain "+p.host2.ClusterName())
	awaitStatus(t, p.host1, "the VM is busy: its file systems are frozen")
	run(t, p.host2, "virsh", "domfsthaw", "linux")
	must(t, drain().Err())
	shell(t, p.host1, "clusvcadm --undrain "+p.host2.ClusterName()+" && clusvcadm -M vm:linux -m "+p.host1.ClusterName())
}
