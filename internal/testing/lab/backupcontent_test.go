package lab

import (
	"os/exec"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestBackupOfUEFIAndTPM restores a guest that counts on its disk, in a UEFI variable and in its TPM.
func TestBackupOfUEFIAndTPM(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t)
	guest := mixedPair{p}.defineStateful(t, p.host1)
	dir, variables := sharePath(p.share.name), sharePath(p.share.name)+"/win_VARS.fd"
	for _, h := range p.Hosts {
		installBackupScript(t, h)
	}
	p.form(t)
	enable(t, p.host1, "win")
	guest.awaitWrite(t, p.host1, "at the first boot")
	restore := func(from, to *Host, change, image, step string) {
		t.Helper()
		saved := guest.number
		shell(t, from, "clusvcadm --hold vm:win -- /root/vm-backup win "+dir+"/backup && "+change)
		guest.write(t, from, "after the backup")
		run(t, to, "sh", "-ec", `clusvcadm --force-off vm:win; cd $0/backup/current; qemu-img convert -n -t none -O qcow2 vda.qcow2 $0/$1
install -D -m 600 record /var/lib/cmand/records/vm:win/backup-1; cmand record restore --keep-disks vm:win backup-1
`+step+"; clusvcadm --start vm:win -m "+to.ClusterName(), dir, image)
		guest.number = saved
		guest.awaitWrite(t, to, "after the restore")
	}
	restore(p.host1, p.host1, "true", "win.qcow2", "[ ! -e firmware.tar ]")
	restore(p.host1, p.host2, "virsh snapshot-create-as win overlay --disk-only", "win.overlay", "[ ! -e firmware.tar ]")

	run(t, p.host2, "sh", "-ec", `clusvcadm --force-off vm:win; cp -p /var/lib/libvirt/qemu/nvram/win_VARS.fd $0
virsh dumpxml win | sed "/<nvram/d; s,</os>,<nvram>$0</nvram>&," | virsh define /dev/stdin; clusvcadm --start vm:win -m `+p.host2.ClusterName(), variables)
	guest.awaitWrite(t, p.host2, "with its variables on the share")
	restore(p.host2, p.host1, "true", "win.overlay", "tar -xPf firmware.tar")
}

// TestBackupAfterRelease012 continues in a directory to which the vm-backup of that release has written.
func TestBackupAfterRelease012(t *testing.T) {
	prereq.Long(t)
	prereq.Programs(t, "virtnbdbackup")
	p := newBackupChurn(t, rack(t, 2, programs(t)...), 1)
	released, err := exec.Command("git", "show", "2e40ee1b:contrib/backup/vm-backup").Output()
	allSucceed(t, err, p.host1.WriteFile("/root/released", string(released), 0o755))
	const old, own = "clusvcadm --hold vm:qcow -- /root/released qcow /srv/backup/qcow", "virtnbdbackup -U qemu:///system -d qcow -n -o /root/own -l "
	const current = "VM_BACKUP_KEEP=1 clusvcadm --hold vm:qcow -- /root/vm-backup qcow /srv/backup/qcow"
	wantCheckpoints := func(t *testing.T, want string) {
		t.Helper()
		if got := run(t, p.host1, "sh", "-c", "echo $(virsh checkpoint-list qcow --name)"); got != want+"\n" {
			t.Fatalf("the checkpoints are %q; want %q", got, want)
		}
	}
	p.qcow.virsh(t, "detach-disk", "vdb --config") // its format holds no bitmaps
	p.qcow.disks = append(p.qcow.disks[:1], p.qcow.disks[2])
	run(t, p.host1, "clusvcadm", "-R", "vm:qcow")
	p.step(t, "its checkpoints go, and a revert works", func(t *testing.T) {
		p.internalSnapshot(t)
		first := hashOf(t, p.host1, "qcow2", p.qcow.disks[0].image())
		shell(t, p.host1, old+" && "+p.scribbles(p.qcow)+" && "+old)
		shell(t, p.host1, "virtnbdrestore -U qemu:///system --raw --until virtnbdbackup.0 -d vda -i /srv/backup/qcow/current -o /root/first")
		if hashOf(t, p.host1, "qcow2", "/root/first/v3.qcow2") != first {
			t.Error("the full backup differs")
		}
		wantCheckpoints(t, "virtnbdbackup.0 virtnbdbackup.1")
		p.backUp(t, p.qcow)
		p.revert(t)
		p.qcow.dropSnapshot(t)
	})
	p.step(t, "those of a failed backup go", func(t *testing.T) {
		must(t, p.host1.WriteFile("/root/failing/sitecustomize.py", "import nbd, os\nnbd.NBD.connect_uri = lambda *_: os._exit(1)\n", 0o644))
		wantFailure(t, p.host1, "PYTHONPATH=/root/failing "+old)
		wantCheckpoints(t, "virtnbdbackup.0")
		p.backUp(t, p.qcow)
	})
	p.step(t, "those below a snapshot go after a failover", func(t *testing.T) {
		shell(t, p.host1, old)
		p.externalSnapshot(t)
		p.failOver(t)
		p.backUp(t, p.qcow)
		p.migrate(t)
		p.merge(t)
	})
	p.step(t, "a site's own remain", func(t *testing.T) {
		shell(t, p.host1, old+" && virsh checkpoint-create-as qcow monday && "+current)
		wantCheckpoints(t, "monday")
		shell(t, p.host1, "virsh checkpoint-delete qcow monday && "+old+" && "+own+"full && "+current+" && "+own+"inc")
		wantCheckpoints(t, "virtnbdbackup.0 virtnbdbackup.1")
	})
	p.step(t, "its backups restore with the command of the changelog", func(t *testing.T) {
		p.raw.virsh(t, "detach-disk", "vdb --config")
		run(t, p.host1, "clusvcadm", "-R", "vm:raw")
		want := hashOf(t, p.host1, "raw", p.raw.disks[0].image())
		shell(t, p.host1, `set -e; clusvcadm --hold vm:raw -- /root/released raw /srv/backup/raw; saved=$(realpath /srv/backup/raw/current)
VM_BACKUP_KEEP=1 clusvcadm --hold vm:raw -- /root/vm-backup raw /srv/backup/raw; virtnbdrestore -U qemu:///system --raw -i $saved -o /root/files`)
		if hashOf(t, p.host1, "raw", "/root/files/plain.img") != want {
			t.Error("the restored file differs")
		}
	})
}
