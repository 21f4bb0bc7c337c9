package lab

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// holdOpen keeps the cache of a LUN on all hosts, as a partition map does.
func (p *witnessPair) holdOpen(t *testing.T, lun string) {
	for _, h := range p.Hosts {
		f, err := os.Open(h.Path(lunPath(lun)))
		must(t, err)
		t.Cleanup(func() { f.Close() })
	}
}

// TestHostCache has a guest that uses the host's cache, and whose boots count what the one before has written.
func TestHostCache(t *testing.T) {
	p := newToolPair(t, 2)
	shell(t, p.host1, `sed "s/cache='none'/cache='writeback'/" /root/web.xml | virsh define /dev/stdin`)
	p.holdOpen(t, "web")
	p.form(t)
	on := func(h *Host) string { return " -m " + h.ClusterName() }
	// The hosts' writeback would hide the order of the writes.
	wantBoot := func(t *testing.T, h *Host, boot uint32) {
		t.Helper()
		eventually(t, vmDeadline, "the guest boots", func() string {
			if got := sectorIn(t, h.Path(lunPath("web"))).Boot; got != boot {
				return fmt.Sprintf("it is in boot %d on %s; want %d", got, h.Name, boot)
			}
			return ""
		})
	}
	p.step(t, "the guest returns", func(t *testing.T) {
		for i, h := range []*Host{p.host1, p.host2, p.host1} {
			shell(t, h, "clusvcadm --force-off vm:web; clusvcadm -e vm:web"+on(h))
			wantBoot(t, h, uint32(i+1))
		}
	})
	if !prereq.InLongTier() {
		return
	}
	p.step(t, "its QEMU is killed with cached writes", func(t *testing.T) {
		shell(t, p.host1, "clusvcadm -Z vm:web")
		p.host1.Signal(syscall.SIGKILL, QEMU("web"))
		shell(t, p.host1, "clusvcadm -U vm:web; clusvcadm -d vm:web && clusvcadm -e vm:web"+on(p.host2))
		wantBoot(t, p.host2, 4)
	})
	restore := fmt.Sprintf(`printf '\143' | dd of=%s bs=1 seek=544 status=none`, lunPath("web"))
	p.step(t, "another host restores the disk before virsh starts it", func(t *testing.T) {
		shell(t, p.host1, "clusvcadm -d vm:web && blockdev --flushbufs "+lunPath("web"))
		sectorIn(t, p.host2.Path(lunPath("web")))
		shell(t, p.host1, restore)
		shell(t, p.host2, "virsh start web")
		wantBoot(t, p.host2, 100)
	})
	p.step(t, "the guard is overridden", func(t *testing.T) {
		shell(t, p.host2, "virsh destroy web")
		sectorIn(t, p.host2.Path(lunPath("web")))
		shell(t, p.host1, strings.Replace(restore, "143", "061", 1)+" conv=fsync")
		shell(t, p.host2, "cmand guard allow web && virsh start web")
		wantBoot(t, p.host2, 50)
	})
}

// TestMountedDisk repairs a file system of a guest on the other host.
func TestMountedDisk(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	spare, image := lunPath("spare"), sharePath("pair")+"/data.img"
	shell(t, p.host1, fmt.Sprintf("set -e; truncate -s 8M %s; for d in %[1]s %s; do mkfs.ext4 -q $d; done; virsh attach-disk web %[2]s vdb --config; virsh attach-disk web %[1]s vdc --config", image, spare))
	p.form(t)
	shell(t, p.host1, "clusvcadm -e vm:web && clusvcadm --sync vm:web")
	boots := uint32(1)
	for disk, mount := range map[string]string{spare: "mount " + spare, image: "mount -o loop " + image} {
		p.step(t, mount, func(t *testing.T) {
			cause := disk + " is mounted on /mnt"
			shell(t, p.host2, "clusvcadm -d vm:web && mknod /dev/loop-control c 10 237; for i in $(seq 0 255); do mknod /dev/loop$i b 7 $i; done 2>/dev/null; "+mount+" /mnt")
			wantFailure(t, p.host1, "virsh start web", cause, p.host2.ClusterName(), "umount /mnt")
			wantFailure(t, p.host1, "clusvcadm -e vm:web; clustat --history vm:web; false", cause, "umount /mnt")
			awaitScript(t, p.host1, "clusvcadm --dry-run -e vm:web | grep '"+cause+"'")
			if n := len(p.host1.Processes(QEMU("web"))) + len(p.host2.Processes(QEMU("web"))); n > 0 {
				t.Fatal("the guest runs")
			}
			shell(t, p.host2, "mount -o remount,ro /mnt && clusvcadm -e vm:web -m "+p.host1.ClusterName())
			boots++
			p.wantOnlyOn(t, "web", p.host1, boots)
			shell(t, p.host2, "mount -o remount,rw /mnt")
			awaitScript(t, p.host1, "clustat --check | grep 'vm:web cannot restart.*"+cause+"'")
			wantFailure(t, p.host1, "clusvcadm -r vm:web")
			wantFailure(t, p.host1, "clusvcadm -R vm:web", cause)
			shell(t, p.host2, "umount /mnt")
			awaitScript(t, p.host1, "! clustat --check | grep vm:web")
			p.wantOnlyOn(t, "web", p.host1, boots)
		})
	}
}

// TestQuorumDiskOnAGuest needs no start guard.
func TestQuorumDiskOnAGuest(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	p.form(t, withoutGuard...)
	shell(t, p.host1, "clusvcadm -e vm:web && clusvcadm --sync vm:web")
	p.wantOnlyOn(t, "web", p.host1, 1)
	wantFailure(t, p.host2, "echo y | mkqdisk -l q -c "+lunPath("web"), "is a disk of the VM web")
	shell(t, p.host2, "clusvcadm -R vm:web && echo y | mkqdisk -l q -c "+lunPath("spare"))
	p.wantOnlyOn(t, "web", p.host1, 2)
}
