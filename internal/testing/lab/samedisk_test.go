package lab

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/testing/prereq"
)

// grow doubles a LUN, and rescans it on one host.
func (p *toolPair) grow(t *testing.T, lun string, on *Host) (size int64) {
	info, err := os.Stat(p.luns[lun].file)
	allSucceed(t, err, os.Truncate(p.luns[lun].file, 2*info.Size()))
	run(t, on, "losetup", "-c", lunPath(lun))
	return 2 * info.Size()
}

// limitSize keeps a host from seeing more of a LUN, even after a rescan. 0 ends that.
func limitSize(t *testing.T, h *Host, lun string, size uint64) {
	device, err := os.Open(h.Path(lunPath(lun)))
	must(t, err)
	defer device.Close()
	status, err := unix.IoctlLoopGetStatus64(int(device.Fd()))
	must(t, err)
	status.Sizelimit = size
	must(t, unix.IoctlLoopSetStatus64(int(device.Fd()), status))
}

func wantSize(t *testing.T, h *Host, lun string, size int64) {
	t.Helper()
	if got := strings.TrimSpace(run(t, h, "blockdev", "--getsize64", lunPath(lun))); got != fmt.Sprint(size) {
		t.Fatalf("%s sees %s bytes of %s; want %d", h.Name, got, lun, size)
	}
}

// TestGrownLUN rescans a grown LUN only on the host that uses it.
func TestGrownLUN(t *testing.T) {
	prereq.Long(t)
	p := newServicePair(t, "", "")
	toHost2 := " -m " + p.host2.ClusterName()
	for _, name := range []string{"vm:web", "vm:db"} {
		run(t, p.host1, "clusvcadm", "-e", name, "-m", p.host1.ClusterName())
	}
	growGuest := func(t *testing.T, name string) int64 {
		size := p.grow(t, name, p.host1)
		run(t, p.host1, "virsh", "blockresize", name, "hda", fmt.Sprint(size, "B"))
		return size
	}
	p.step(t, "a migration at once", func(t *testing.T) {
		size := growGuest(t, "web")
		shell(t, p.host1, "clusvcadm -M vm:web"+toHost2)
		wantSize(t, p.host2, "web", size)
		run(t, p.host1, "clusvcadm", "-M", "vm:web", "-m", p.host1.ClusterName())
	})
	p.step(t, "a rescan does not help", func(t *testing.T) {
		limitSize(t, p.host2, "web", 2<<20)
		limitSize(t, p.host2, "spare", 16<<20)
		growGuest(t, "web")
		p.grow(t, "spare", p.host1)
		wantFailure(t, p.host1, "clusvcadm -M vm:web"+toHost2)
		wantFailure(t, p.host1, "clusvcadm --dry-run -r vm:web", "has only 2097152 of the VM's 4194304 bytes")
		awaitCheck(t, p.host1, "has only 16777216 of the service's 33554432 bytes")
		wantFailure(t, p.host1, "clusvcadm -r app")
		wantOutput(t, p.host1, "cmand doctor; true", "of the VM's 4194304 bytes")
		p.wantOnlyOn(t, "web", p.host1, 1)
		p.awaitApp(t, p.host1)
		limitSize(t, p.host2, "web", 0)
		limitSize(t, p.host2, "spare", 0)
		shell(t, p.host1, "clusvcadm -M vm:web"+toHost2)
	})
	p.step(t, "a failover", func(t *testing.T) {
		guest, service := growGuest(t, "db"), p.grow(t, "spare", p.host1)
		awaitScript(t, p.host2, fmt.Sprintf("[ $(blockdev --getsize64 %s) = %d -a $(blockdev --getsize64 %s) = %d ]", lunPath("db"), guest, lunPath("spare"), service))
		limitSize(t, p.host2, "db", 1<<20) // the failover must wait for its repair
		must(t, p.host1.PowerOff())
		p.awaitApp(t, p.host2)
		awaitCheck(t, p.host2, "has only 1048576 of the VM's")
		// An edit makes host2 the holder of the record.
		shell(t, p.host2, "clusvcadm -d vm:db && sed 's,</name>,&<title>edited</title>,' /root/db.xml | virsh define /dev/stdin && clusvcadm --sync vm:db")
		for range 2 {
			wantFailure(t, p.host2, "sleep 2; clusvcadm -e vm:db")
		}
		if n := len(p.host2.Processes(QEMU("db"))); n != 0 {
			t.Fatal("the guest runs on a part of its disk")
		}
		limitSize(t, p.host2, "db", 0)
		p.wantOnlyOn(t, "db", p.host2, 2)
	})
	p.step(t, "a cold shrink", func(t *testing.T) {
		run(t, p.host2, "clusvcadm", "-d", "vm:db")
		must(t, os.Truncate(p.luns["db"].file, 1<<20))
		shell(t, p.host2, "losetup -c "+lunPath("db")+" && clusvcadm -e vm:db")
		p.wantOnlyOn(t, "db", p.host2, 3)
	})
}

// TestOldNAS moves a share to another server, and then gives one host the old share again.
func TestOldNAS(t *testing.T) {
	prereq.Long(t)
	const cause = "is a copy on " + storageName + ":/old, but the VM's disk is on "
	p, old, moved := witnessPairIn(t, rack(t, 2, programs(t)...)), newShare(t, "old"), newShare(t, "new")
	remount := func(h *Host, s *share, server string) {
		try(t, h, "umount", "-l", sharePath(old.name))
		s.mountAt(t, h, sharePath(old.name), server)
	}
	before, after := writer{name: "web", share: old}, writer{name: "web", share: moved}
	for _, h := range p.Hosts {
		old.mount(t, h)
	}
	before.define(t, p.host1)
	p.guests = []writer{before}
	p.form(t)
	p.place(t, p.host1, before)
	run(t, p.host1, "clusvcadm", "-d", "vm:web")
	must(t, exec.Command("cp", "-a", old.dir+"/.", moved.dir).Run())
	lastOnOld := len(before.arrivals(t))
	t.Cleanup(func() {
		if after.checkHistory(t); len(before.arrivals(t)) != lastOnOld {
			t.Error("the guest has written to the old copy")
		}
	})
	p.step(t, "a cold move", func(t *testing.T) {
		remount(p.host1, moved, storageName)
		remount(p.host2, moved, storageName)
		p.place(t, p.host2, after)
		p.place(t, p.host1, after)
	})
	p.step(t, "a migration", func(t *testing.T) {
		remount(p.host2, old, storageName)
		(&outageLab{story: p.story}).refusesMoves(t, after, cause)
		awaitCheck(t, p.host1, cause)
	})
	p.step(t, "a failover", func(t *testing.T) {
		must(t, p.host1.PowerOff())
		awaitOutputWithin(t, witnessDeadline, p.host2, "fence ", "clustat", "--history")
		awaitCheck(t, p.host2, cause)
		wantFailure(t, p.host2, "clusvcadm -e vm:web")
		remount(p.host2, moved, storageName)
		p.awaitGuests(t, p.host2, after)
	})
	p.step(t, "another address", func(t *testing.T) {
		must(t, p.host1.PowerOn(t.Context()))
		remount(p.host1, moved, "192.0.2.7")
		p.bringUp(t, p.host1)
		p.awaitWhole(t)
		p.place(t, p.host1, after)
		time.Sleep(2 * time.Second)
		must(t, p.host1.PowerOff())
		p.awaitGuests(t, p.host2, after)
	})
}
