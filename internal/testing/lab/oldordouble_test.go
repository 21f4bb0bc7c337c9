package lab

import (
	"fmt"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// The tests in this file close ways on which a guest could run twice, on old data, or on another guest's.

// TestVMThatHasLeftTheHosts adds two released VMs again. One now runs outside the cluster, and one is defined on the other node.
func TestVMThatHasLeftTheHosts(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 3)
	p.form(t)
	for _, name := range []string{"web", "db"} {
		shell(t, p.host1, fmt.Sprintf("set -e; clusvcadm -e vm:%s; clusvcadm --sync vm:%[1]s; ccs --releasevm %[1]s; virsh destroy %[1]s; virsh undefine %[1]s", name))
	}
	shell(t, p.outside, "virsh create /root/web.xml")
	shell(t, p.host2, "virsh define /root/db.xml")

	wantOutput(t, p.host1, "ccs --addvm web && ccs --addvm db --activate", "vm:web is not defined", "may be running outside the cluster")
	awaitScript(t, p.host1, "clustat | grep 'vm:db.*started'")
	awaitStatus(t, p.host1, "may be running on a host that is no member")
	for _, h := range p.Hosts {
		p.killCmand(t, h)
		p.awaitWhole(t)
	}
	wantFailure(t, p.host2, "clusvcadm -e vm:web")
	if n := len(p.host1.Processes(QEMU("web"))) + len(p.host2.Processes(QEMU("web"))); n > 0 {
		t.Fatal("the guest runs twice")
	}
	shell(t, p.outside, "virsh destroy web")
	shell(t, p.host1, "clusvcadm -d vm:web && clusvcadm -e vm:web")
	p.wantOnlyOn(t, "web", p.host1, 3)
}

// TestFirstRecordHasTheFirmware adds a VM that has run on host1, and that was then defined on host2 too.
func TestFirstRecordHasTheFirmware(t *testing.T) {
	prereq.Long(t)
	c := newVMCluster(t)
	c.form(t)
	guest := installStatefulGuest(t, c.host1)
	inShared(t, c.host1, "virsh destroy win; virsh dumpxml win >win.xml")
	inShared(t, c.host2, "sed 's,</name>,&<title>newer</title>,' win.xml | virsh define /dev/stdin")
	shell(t, c.host2, "ccs --addfailoverdomain second ordered && ccs --addfailoverdomainnode second "+c.host2.ClusterName()+" && ccs --addvm win domain=second --activate")
	guest.awaitWrite(t, c.host2, "at its first start in the cluster")
	wantOutput(t, c.host2, "virsh desc --title win", "newer")
}

// TestVMOnATemplate adds a VM on the backing file of a disabled clone, and a clone on the disk of a running VM.
func TestVMOnATemplate(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	clone, busy := p.add(t, writer{name: "clone"}), p.add(t, writer{name: "busy"})
	clone.asClone(t, p.host1)
	p.form(t)
	p.place(t, p.host1, clone, busy)
	shell(t, p.host1, fmt.Sprintf(`set -e; clusvcadm -d vm:clone; sed 's,<name>clone,<name>golden,' /root/clone.xml | virsh define /dev/stdin
qemu-img create -q -u -f qcow2 -F raw -b %s %[1]s.qcow2 1M
sed -e "s,<name>busy,<name>trial,; s,type='raw',type='qcow2'," -e "s,busy.img'/>,busy.img.qcow2'/><backingStore type='file'><format type='raw'/><source file='%[1]s'/></backingStore>," /root/busy.xml | virsh define /dev/stdin
ccs --addvm golden && ccs --addvm trial autostart=0 --activate`, busy.image()))
	const cause = "is a backing file of vm:clone"
	awaitStatus(t, p.host1, cause)
	wantFailure(t, p.host1, "clusvcadm -d vm:golden && virsh start golden", cause)
	if template := sectorIn(t, p.share.dir+"/data/clone.img"); template.Boot != 0 {
		t.Fatal("a guest has written to the template")
	}
	p.place(t, p.host1, clone)

	must(t, p.host1.PowerOff())
	p.awaitGuests(t, p.host2, clone, busy)
}

// TestHiddenWriterOfADisk has the other host write to a LUN in ways that its mount table does not show.
func TestHiddenWriterOfADisk(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	spare := lunPath("spare")
	shell(t, p.host1, fmt.Sprintf("mkfs.ext4 -q %s && virsh attach-disk web %[1]s vdb --config", spare))
	p.form(t)
	const hold, release = "sleep 600 >/dev/null 2>&1 & echo $! >/root/holder", "kill $(cat /root/holder)"
	boots := uint32(0)
	enable := func(t *testing.T) {
		boots++
		awaitScript(t, p.host1, "clusvcadm -e vm:web -m "+p.host1.ClusterName())
		p.wantOnlyOn(t, "web", p.host1, boots)
	}
	for _, use := range []struct{ name, script, cause string }{
		{"a lazy unmount", "mount " + spare + " /mnt; cd /mnt; " + hold + "; umount -l /mnt", "unmounted, but still used by sleep"},
		{"a container", "unshare -m sh -c 'mount " + spare + " /mnt; " + hold + "'", "mounted on /mnt in the mount namespace of sleep"},
		{"a restore", "exec 3<>" + spare + "; " + hold, "open for writing in sleep"},
		{"a reader", "exec 3<" + spare + "; mount -o ro " + spare + " /mnt; cd /mnt; " + hold + "; umount -l /mnt", ""},
	} {
		p.step(t, use.name, func(t *testing.T) {
			shell(t, p.host2, "set -e; clusvcadm -d vm:web; "+use.script)
			if use.cause == "" {
				enable(t)
				shell(t, p.host2, release)
				return
			}
			wantFailure(t, p.host1, "clusvcadm --dry-run -e vm:web", use.cause)
			wantFailure(t, p.host1, "clusvcadm -e vm:web; clustat --history vm:web | tail -n 3; false", use.cause)
			if n := len(p.host1.Processes(QEMU("web"))) + len(p.host2.Processes(QEMU("web"))); n > 0 {
				t.Fatal("the guest runs")
			}
			shell(t, p.host2, release)
			enable(t)
		})
	}
	p.step(t, "a recovery continues beside a writer", func(t *testing.T) {
		shell(t, p.host2, "exec 3<>"+spare+"; "+hold)
		must(t, p.host1.PowerOff())
		p.wantOnlyOn(t, "web", p.host2, boots+1)
	})
}

// TestWayOut expects the setting that helps in the alarms about a bad block and about a seed image on each host.
func TestWayOut(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	for _, h := range p.Hosts {
		shell(t, h, "truncate -s 1M /var/tmp/seed.img")
	}
	seeded := p.add(t, writer{name: "seeded", devices: "<disk type='file'><source file='/var/tmp/seed.img'/><target dev='vdb'/></disk>"})
	p.form(t)
	p.place(t, p.host1, seeded)
	awaitScript(t, p.host2, "clustat --check | grep -F '<readonly/>'")
	shell(t, p.host1, `virsh dumpxml --inactive seeded | sed "s,<target dev='vdb',<readonly/>&," | virsh define /dev/stdin && clusvcadm -R vm:seeded`)
	awaitScript(t, p.host2, "clustat --check")

	since := time.Now()
	p.share.set(t, storageBadBlock, p.host1)
	awaitScript(t, p.host2, `clustat --check | grep "error_policy='report'"`)
	p.share.set(t, storageOK, p.host1)
	seeded.awaitWrite(t, vmDeadline, since.Add(5*time.Second), p.host1)
}
