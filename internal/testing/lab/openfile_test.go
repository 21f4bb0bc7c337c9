package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// These tests check I36: a guest's disk is the file that its QEMU has open.

func TestReplacedImage(t *testing.T) {
	prereq.Long(t)
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{mirrored: true})
	h, migrate := l.host1, "clusvcadm -M vm:vm1 -m "+l.host2.ClusterName()
	onClient, onServer := "cd "+sharePath("pair")+"; ", "cd "+SharedDir+"/pair/data; "
	replace := func(t *testing.T, script string) {
		shell(t, h, script)
		time.Sleep(2 * time.Second) // the copy falls behind
		wantFailure(t, h, migrate)
		// After an aborted switchover, QEMU would open the copy.
		wantOutput(t, h, "grep 'Migration of' /var/log/cmand.log | tail -n 1", "(still on the source): "+sharePath("pair"))
		awaitMatch(t, l.host2, "vm1.img was replaced", "clustat", "--check")
		wantFailure(t, h, migrate+" --dry-run", "was replaced") // it uses the latest status check
		wantOutput(t, h, "clusvcadm --dry-run -R vm:vm1 2>&1", "would lose the guest's data")
	}
	defer l.spared(t, l.host2, l.guest)()
	for name, where := range map[string]string{"on the host": onClient, "on the server": onServer} {
		l.step(t, "renamed "+name+", and put back", func(t *testing.T) {
			replace(t, where+"cp -p vm1.img new; mv vm1.img old; mv new vm1.img")
			shell(t, h, where+"rm vm1.img; sleep 22") // two status checks
			wantFailure(t, h, "clustat --check", "was replaced")
			shell(t, h, where+"mv old vm1.img")
			awaitScript(t, h, "clustat --check")
		})
	}
	l.step(t, "the comparisons leak no descriptor", func(t *testing.T) {
		shell(t, h, "for i in $(seq 20); do "+migrate+" --dry-run || exit; done")
		shell(t, h, `[ $(for p in $(pgrep -f '^[^ ]*cmand'); do ls -l /proc/$p/fd; done | grep -c pidfd) -lt 20 ]`)
	})
	l.step(t, "renamed during the transfer", func(t *testing.T) {
		holdMigration(t, "vm1", h, l.host2, transfer)
		shell(t, h, onServer+"cp -p vm1.img new; mv vm1.img old; mv new vm1.img")
		awaitMatch(t, h, "aborted before the switchover.*was replaced", "clustat", "--history")
		shell(t, h, onServer+"mv old vm1.img; virsh migrate-setspeed vm1 10000")
		awaitScript(t, h, "clustat --check")
	})
	l.step(t, "deleted, and saved by a disk move", func(t *testing.T) {
		replace(t, onClient+"cp -p vm1.img new; mv new vm1.img")
		shell(t, h, "clusvcadm --move-disk vm:vm1 --disk hda --to "+sharePath("pair")+"/saved.img")
		awaitScript(t, h, "clustat --check")
		shell(t, h, migrate)
	})
	l.wantOneCopy(t)
}

// TestStaleHandles ends the FUSE clients of both hosts, and mounts the share again.
func TestStaleHandles(t *testing.T) {
	prereq.Long(t)
	p, images := newWitnessPair(t), newShare(t, "stale")
	for _, h := range p.Hosts {
		images.mount(t, h)
	}
	guest := writer{name: "vm1", share: images}
	guest.define(t, p.host1)
	p.guests = []writer{guest}
	p.form(t)
	p.place(t, p.host1, guest)
	defer p.notFenced(t, time.Now())
	for _, h := range p.Hosts {
		h.Signal(syscall.SIGKILL, func(p Process) bool { return strings.Contains(p.Command, "\x00"+sharePath("stale")+"\x00") })
		run(t, h, "umount", "-l", sharePath("stale"))
	}
	time.Sleep(90 * time.Second) // longer than fault_timeout
	wantOutput(t, p.host1, "virsh domstate vm1", "paused")
	for _, h := range p.Hosts {
		images.mount(t, h)
	}
	repaired := time.Now()
	awaitMatch(t, p.host2, "handle of that file is stale", "clustat", "--check")
	measured(t, "repair to first write", repaired, p.awaitGuests(t, p.host1, guest))
	if boots := guest.checkHistory(t); boots != 2 {
		t.Errorf("the guest is in boot %d", boots)
	}
	wantOutput(t, p.host2, "clustat --history", "is stale")
}

func snapshotTo(vm, overlay string) string {
	return fmt.Sprintf("virsh snapshot-create-as %s --disk-only --no-metadata --diskspec hda,file=%s/%s", vm, sharePath("pair"), overlay)
}

func commitOverlay(vm string) string {
	return "virsh blockcommit " + vm + " hda --active --pivot --wait"
}

// TestHealthyDiskChanges expects no alarm, and a migration, after each ordinary change.
func TestHealthyDiskChanges(t *testing.T) {
	prereq.Long(t)
	hosts, dir := rack(t, 2, programs(t)...), sharePath("pair")
	_, err := hosts.AddVolume(t.Context(), "spare", 1<<20)
	must(t, err)
	const drive = "<disk type='file' device='cdrom'><target dev='hdc' bus='ide'/></disk><controller type='scsi' model='virtio-scsi'/>"
	p := witnessPairIn(t, hosts)
	guest := writer{name: "vm1", share: p.share, devices: drive, mirrored: true}
	guest.define(t, p.host1)
	p.guests = []writer{guest}
	p.configure(t)
	for _, h := range p.Hosts {
		run(t, h, "sed", "-i", `s,</vm>,<action name="status" interval="1"/>&,; s,<rm ,&status_poll_interval="1" ,`, confFile)
		shell(t, h, "mkdir -p /dev/disk/by-id; ln -s "+lunPath("spare")+" /dev/disk/by-id/spare")
	}
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	owner := p.host1
	p.place(t, owner, guest)
	for _, c := range [][2]string{
		{"QEMU's own mount namespace", `[ "$(readlink /proc/$(cat /run/libvirt/qemu/vm1.pid)/ns/mnt)" != "$(readlink /proc/self/ns/mnt)" ]`},
		{"a remount", "umount -l " + dir},
		{"a snapshot", snapshotTo("vm1", "overlay")},
		{"its commit", commitOverlay("vm1") + " && rm " + dir + "/overlay"},
		{"a hot-plugged disk", "truncate -s 1M " + dir + "/more && virsh attach-disk vm1 " + dir + "/more sda --cache none --persistent"},
		{"its removal", "virsh detach-disk vm1 sda --persistent && rm " + dir + "/more"},
		{"a CD", "truncate -s 1M " + dir + "/a.iso " + dir + "/b.iso && virsh change-media vm1 hdc " + dir + "/a.iso --insert"},
		{"another CD", "virsh change-media vm1 hdc " + dir + "/b.iso --update --force"},
		{"a newer image of that CD", "mv " + dir + "/a.iso " + dir + "/b.iso"},
		{"a LUN behind a symbolic link", "virsh attach-disk vm1 /dev/disk/by-id/spare sdb --sourcetype block --cache none --persistent"},
	} {
		p.step(t, c[0], func(t *testing.T) {
			shell(t, owner, c[1])
			p.bringUp(t, owner)
			time.Sleep(4 * time.Second) // several status checks
			awaitScript(t, owner, "clustat --check")
			owner = p.peer(owner)
			p.place(t, owner, guest)
		})
	}
	for _, h := range p.Hosts {
		shell(t, h, "! grep -E 'was replaced|is stale|forgotten|may be damaged' /var/log/cmand.log")
	}
	if last := guest.awaitWrite(t, time.Minute, time.Now(), nil); last.boot != 1 {
		t.Errorf("the guest is in boot %d", last.boot)
	}
}

// TestLostPivot changes the disk chains of guests whose host is cut off. The failover cannot find overlays in another
// directory, and an administrator accepts the changed backing file.
func TestLostPivot(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 3, programs(t)...))
	for _, name := range []string{"snapshot", "commit", "transient", "unseen", "unchanged"} {
		p.guests = append(p.guests, writer{name: name, share: p.share})
		p.guests[len(p.guests)-1].define(t, p.host1)
	}
	p.form(t)
	shell(t, p.host1, "mkdir -m 777 "+sharePath("pair")+"/other")
	p.place(t, p.host1, p.guests...)
	shell(t, p.host1, snapshotTo("commit", "commit.top")+" && clusvcadm --sync vm:commit && virsh undefine transient && clusvcadm --sync vm:transient")
	shell(t, p.host1, snapshotTo("unchanged", "unchanged.top")+" && clusvcadm --sync vm:unchanged")
	setBMCs(t, false, p.host1)
	must(t, p.host1.Cut(t.Context(), Cluster))
	shell(t, p.host1, commitOverlay("commit"))
	awaitMatch(t, p.host1, "Inquorate", "clustat")
	shell(t, p.host1, snapshotTo("snapshot", "other/snapshot.top")+" && "+snapshotTo("transient", "other/transient.top"))
	time.Sleep(10 * time.Second)
	p.host1.Signal(syscall.SIGKILL, Named("cmand"))
	shell(t, p.host1, snapshotTo("unseen", "other/unseen.top"))
	must(t, p.host1.PowerOff())
	setBMCs(t, true, p.host1)
	// A health check can report the changed file before host1 is fenced, so wait for the failover of another guest.
	writer{name: "unchanged", share: p.share}.awaitWrite(t, witnessDeadline, time.Now(), nil)
	awaitStatus(t, p.host2, "commit.img of disk")
	shell(t, p.host2, "set -e; clusvcadm -d vm:commit; cmand record restore --moved-disks vm:commit current; clusvcadm -e vm:commit")
	for _, w := range p.guests {
		w.awaitWrite(t, witnessDeadline, time.Now(), nil)
	}
	for _, h := range p.Hosts[1:] {
		try(t, h, "sh", "-c", commitOverlay("unchanged")) // one of them runs it
	}
	must(t, p.host1.Mend(t.Context(), Cluster))
	p.bringUp(t, p.host1)
	p.wantDamage(t, p.host1, "commit", "commit.img.*commit.top")
	for _, vm := range []string{"snapshot", "transient", "unseen"} {
		p.wantDamage(t, p.host1, vm, vm+".top.*"+vm+".img")
		run(t, p.host1, "ls", sharePath("pair")+"/other/"+vm+".top", sharePath("pair")+"/"+vm+".img")
	}
	shell(t, p.host1, "! clustat --check | grep damaged")
}
