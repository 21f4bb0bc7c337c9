package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestStorageGrowLUN types "Grow a LUN" of docs/storage.md on the guest's node. The other node must rescan its SCSI disk itself.
func TestStorageGrowLUN(t *testing.T) {
	prereq.Long(t)
	const size = 2 * unitSize
	p := newISCSIPair(t, inLibvirt)
	p.await(t, p.host1, "clustat -s vm:vm1 | grep 'host2.*started'")

	// tgt reads the size only when it creates a LUN. No request may arrive while the LUN is missing.
	allSucceed(t, p.host1.Cut(t.Context(), Public), p.host2.Cut(t.Context(), Public), os.Truncate(iscsiGuestLUN, size))
	p.until(t, "the LUN is idle", func() bool { return tgtadm(t.Context(), "delete", "logicalunit", "--lun", "1") == nil })
	must(t, tgtadm(t.Context(), "new", "logicalunit", "--lun", "1", "-b", iscsiGuestLUN))
	allSucceed(t, p.host1.Mend(t.Context(), Public), p.host2.Mend(t.Context(), Public))

	grown := fmt.Sprintf("[ $(blockdev --getsize64 /dev/lun1) = %d ]", size)
	p.sh(t, p.host2, lvmGuideCommand(t, "iscsiadm -m session --rescan"))
	p.sh(t, p.host2, "lun=/dev/lun1; "+lvmGuideCommand(t, "virsh blockresize vm1 $lun"))
	p.await(t, p.host1, grown)
	p.sh(t, p.host1, fmt.Sprintf("clusvcadm -M vm:vm1 -m %s; virsh domblkinfo vm1 hda | grep 'Capacity: *%d'", p.host1.ClusterName(), size))
	p.awaitWrites(t)
	if boot, _ := p.counters(); boot != 1 {
		t.Errorf("the guest is in boot %d", boot)
	}
}

// TestStorageNewNAS follows both ways of "Move to a new NAS" in docs/storage.md, with the witness on the share that
// moves. Each new share is another file system of the same server, on which the image gets the same inode number.
func TestStorageNewNAS(t *testing.T) {
	prereq.Long(t)
	p, nas := newNFSPair(t, inLibvirt)
	nodes, began := p.Hosts[:2], time.Now()
	_, fstab := nfsGuide(t)
	mount := func(h *Host, share, point string) {
		t.Helper()
		p.sh(t, h, fmt.Sprintf("mkdir -p %[3]s; echo %[1]s:%[2]s %[3]s nfs %[4]s >/etc/fstab; mount %[3]s", nas.Address(Public), share, point, strings.Fields(fstab)[3]))
	}
	remount := func(h *Host, share string) {
		t.Helper()
		p.sh(t, h, "umount /srv/images")
		mount(h, share, "/srv/images")
	}
	// The guest counts its boots at byte 544, and its writes at byte 548.
	wantSecondBootOn := func(share string) {
		t.Helper()
		p.sh(t, nas, "at() { od -An -tu4 -j$1 -N4 /export"+share+"/vm1.img; }; n=$(at 548); until [ $(at 548) -gt $((n + 3)) ]; do sleep 2; done; [ $(at 544) = 2 ]")
	}
	p.sh(t, nas, `for n in 2 3; do mkdir /export/$n; mount -t tmpfs tmpfs /export/$n; exportfs -o fsid=$n,rw,sync,no_root_squash "*:/export/$n"; done`)
	for _, h := range nodes {
		p.sh(t, h, "cat >/usr/sbin/systemctl <<'END'; chmod +x /usr/sbin/systemctl\n"+stopAndStartCmand+restartCmand+"END")
	}
	p.await(t, p.host1, "clustat -s vm:vm1 | grep 'host2.*started'")
	migrate := "clusvcadm -M vm:vm1 -m " + p.host1.ClusterName()

	t.Log("the same path, which host1 corrects late")
	p.sh(t, p.host1, "ccs --setwitness none; clusvcadm --force-off vm:vm1") // the guest ignores the power button
	p.sh(t, nas, "cp -a /export/vm1.img /export/2; md5sum /export/vm1.img >/root/old")
	remount(p.host2, "/2")
	p.sh(t, p.host2, "clusvcadm -e vm:vm1 -m "+p.host2.ClusterName())
	p.await(t, p.host1, "clustat --check | grep 'is a copy on'")
	p.sh(t, p.host1, "fails . "+migrate)
	remount(p.host1, "/2")
	p.sh(t, p.host1, "ccs --setwitness /srv/images")
	wantSecondBootOn("/2")

	t.Log("another path")
	for _, h := range nodes {
		mount(h, "/3", "/srv/new")
	}
	p.sh(t, p.host1, "clusvcadm --move-disk vm:vm1 --disk hda --to /srv/new/vm1.img; ccs --setwitness /srv/new")
	for _, h := range nodes {
		p.sh(t, h, "umount /srv/images")
		p.await(t, h, `clustat --json | grep '"voting": true'`)
	}
	p.sh(t, p.host1, migrate+"; grep fence_watchdog "+confFile)
	wantSecondBootOn("/3")
	p.sh(t, nas, "md5sum -c /root/old")
	(&story{Lab: p.Lab}).notFenced(t, began)
}
