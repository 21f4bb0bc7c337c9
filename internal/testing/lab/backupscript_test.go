package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestBackupScripts interrupts vm-backup, and compares what it has saved with the disks.
func TestBackupScripts(t *testing.T) {
	prereq.Long(t)
	p, images := newToolPair(t, 2), newShare(t, "qcow") // on the pair's share, a backup would count as a write of the guest
	dir := sharePath(images.name)
	for _, h := range p.Hosts {
		images.mount(t, h)
		shell(t, h, "mount -t tmpfs -o size=4m none /mnt && mount -t tmpfs -o size=300m none /media")
		installBackupScript(t, h)
	}
	shell(t, p.host1, fmt.Sprintf(`set -e; head -c 16M /dev/urandom >/root/data; cp /root/data %s; cat %s /root/data >/root/system
qemu-img convert -O qcow2 /root/system %s/web.qcow2
sed "s,disk type='block',disk type='file',; s,dev='%[2]s,file='%[3]s/web.qcow2,; s,'raw','qcow2'," /root/web.xml | virsh define /dev/stdin`, lunPath("spare"), lunPath("web"), dir))
	p.form(t)
	run(t, p.host1, "clusvcadm", "-e", "vm:web")
	const hold = "clusvcadm --hold vm:web "
	backup, saved := hold+"-- /root/vm-backup web "+dir+"/backup", dir+"/backup/current"
	restores := func(t *testing.T, image, original string) { // the guest changes its second sector
		shell(t, p.host1, "qemu-img convert "+image+" /root/restored && cmp -i 1024 /root/restored "+original)
	}
	p.step(t, "a move after an expired hold", func(t *testing.T) {
		late := inBackground(t, p.host1, "mkfifo /root/go; "+hold+"--hold-timeout 2 -- sh -c 'cat /root/go; exec /root/vm-backup web "+dir+"/backup'")
		awaitScript(t, p.host1, "pgrep -fx 'cat /root/go'")
		shell(t, p.host1, "clusvcadm --drain "+p.host1.ClusterName()+" && echo >/root/go")
		if late().Exit == 0 {
			t.Fatal("the backup succeeded without its VM")
		}
		awaitStatus(t, p.host1, "after its hold had expired")
		shell(t, p.host2, backup+" && ! clustat --json | grep 'hold had expired'")
		shell(t, p.host1, "clusvcadm --undrain "+p.host1.ClusterName())
	})
	p.step(t, "signals", func(t *testing.T) {
		must(t, p.host1.WriteFile("/root/slow/qemu-img", "#!/bin/sh\n[ $1 != rebase ] || exec sleep 600\nexec /usr/bin/qemu-img \"$@\"\n", 0o755))
		interrupt := func(signal string) {
			running := inBackground(t, p.host1, "PATH=/root/slow:$PATH "+backup)
			awaitScript(t, p.host1, "virsh backup-dumpxml web && pgrep -fx 'sleep 600'")
			if shell(t, p.host1, "pkill -"+signal+" -x vm-backup; pkill -"+signal+" -fx 'sleep 600'; true"); running().Exit == 0 {
				t.Fatal("the interrupted backup succeeded")
			}
		}
		shell(t, p.host1, backup)
		interrupt("TERM")
		restores(t, saved+"/hda.qcow2", "/root/system")
		wantFailure(t, p.host1, "virsh backup-dumpxml web")
		starved := inBackground(t, p.host1, "VM_BACKUP_SCRATCH=/media PATH=/root/slow:$PATH "+backup)
		awaitScript(t, p.host1, "virsh backup-dumpxml web | grep /media/ && fallocate -l 100M /media/filler")
		if out := starved(); out.Exit == 0 || !strings.Contains(out.Stderr, "/media has less than") {
			t.Fatalf("the backup without scratch space: %+v", out)
		}
		wantFailure(t, p.host1, "virsh backup-dumpxml web")
		interrupt("KILL")
		awaitStatus(t, p.host2, "the command of its hold has ended, but a backup is running")
		shell(t, p.host1, backup+" && for d in "+dir+"/backup/2*; do qemu-img check -q $d/hda.qcow2 || exit; done")
		restores(t, saved+"/hda.qcow2", "/root/system")
		awaitScript(t, p.host2, "! clustat --json | grep 'of its hold'")
	})
	p.step(t, "a LUN", func(t *testing.T) {
		shell(t, p.host1, "virsh attach-disk web "+lunPath("spare")+" vdb && "+backup)
		restores(t, saved+"/hda.qcow2", "/root/system")
		restores(t, saved+"/vdb.qcow2", "/root/data")
	})
	p.step(t, "two at once", func(t *testing.T) {
		shell(t, p.host1, "n=$(ls -d "+dir+"/backup/2* | wc -l); "+backup+" & "+backup+" && wait $! && [ $(ls -d "+dir+"/backup/2* | wc -l) = $((n + 2)) ]")
		restores(t, saved+"/vdb.qcow2", "/root/data")
	})
	p.step(t, "a removed VM whose name is the ID of another", func(t *testing.T) {
		run(t, p.host1, "sh", "-ec", `vm=$(virsh -q domid web | tr -d '\n')
virsh dumpxml db | sed "/<uuid>/d; s,<name>db,<name>$vm,; s,$1,$0/other.img,; s,'block','file',; s,source dev,source file," >/root/other.xml
cp /root/data $0/other.img; virsh create /root/other.xml; ccs --addvm $vm --activate
until clustat -s vm:$vm | grep started; do sleep 1; done
clusvcadm --hold vm:$vm -- /root/vm-backup $vm $0/other; cd $0/other/current; qemu-img compare hda.qcow2 /root/data
clusvcadm --force-off vm:$vm; ccs --rmvm $vm --activate; truncate -s 0 $0/other.img
virsh define vmconfig.xml; ccs --addvm $vm autostart=0 --activate
qemu-img create -f raw $0/other.img 16M; qemu-img convert -n -t none -O raw hda.qcow2 $0/other.img
install -D -m 600 record /var/lib/cmand/records/vm:$vm/backup-1; cmand record restore --keep-disks vm:$vm backup-1
clusvcadm --start vm:$vm; cmp $0/other.img /root/data`, dir, lunPath("db"))
	})
	p.step(t, "a file system that is nearly full", func(t *testing.T) { p.spareGuests(t, hold+"-- /root/vm-backup web /mnt/web") })
}

// spareGuests requires that no backup to /mnt takes its last twentieth, which is 2 MiB.
func (p *toolPair) spareGuests(t *testing.T, backup string) {
	// This qemu-img notes the free blocks when the real one has ended, before the script removes its files.
	must(t, p.host1.WriteFile("/root/noting/qemu-img", "#!/bin/sh\n/usr/bin/qemu-img \"$@\"; status=$?\nstat -f -c %a /mnt >>/root/free; exit $status\n", 0o755))
	backup = "PATH=/root/noting:$PATH " + backup
	refused := func() {
		t.Helper()
		wantFailure(t, p.host1, backup, "too little free space")
		wantFailure(t, p.host1, "virsh backup-dumpxml web")
		shell(t, p.host1, "[ $(sort -n /root/free | head -n 1) -gt 400 ] || ! cat /root/free")
	}
	shell(t, p.host1, "mount -o remount,size=40m /mnt && fallocate -l 20M /mnt/guest")
	refused()
	shell(t, p.host1, "rm /mnt/guest && "+backup+" && "+backup+" && dd if=/dev/urandom of="+lunPath("spare")+" bs=1M count=16 oflag=direct")
	refused()
	shell(t, p.host1, "qemu-img convert /mnt/web/current/vdb.qcow2 /root/restored && cmp /root/restored /root/data && [ $(ls -d /mnt/web/2* | wc -l) = 2 ]")
}
