package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// volumeVM runs writerCode instead of an operating system, because nested emulation is too slow for one.
const volumeVM = `<domain type="qemu"><name>vm1</name><memory unit="MiB">16</memory>
<os><type arch="x86_64" machine="pc">hvm</type></os><features><acpi/><tcg><tb-cache unit="MiB">8</tb-cache></tcg></features>
<devices><controller type="usb" model="none"/><memballoon model="none"/>
<disk type="block"><driver type="raw" cache="none"/><source dev="/dev/vg/vm1"/><target dev="hda" bus="ide"/></disk>
<disk type="block"><driver type="raw" cache="none"/><source dev="/dev/mapper/vg-common"/><target dev="vdb"/><shareable/></disk>
<disk type="file"><driver type="raw" cache="none"/><source file="/gfs/vm1.img"/><target dev="vdc"/></disk>
</devices></domain>`

// refusingHook makes libvirt fail an incoming migration that has passed cmand's checks.
const refusingHook = `#!/bin/sh
if [ -e /run/refuse ] && [ -b /dev/vg/vm1 ]; then
	echo refused with an active volume >&2
	exit 1
fi
`

// locks returns the locks that the hosts have on a volume, for example "ex -".
func (r *sanRig) locks(t *testing.T, volume string) string {
	t.Helper()
	uuid := strings.TrimSpace(r.sh(t, r.host1, "lvs --noheadings -o lv_uuid vg/"+volume))
	modes := []string{"-", "-"}
	for i, h := range r.Hosts {
		if before, _, ok := strings.Cut(r.sh(t, h, "lvmlockctl -i"), " "+uuid); ok && !strings.HasSuffix(before, "un") {
			modes[i] = before[len(before)-2:]
		}
	}
	return strings.Join(modes, " ")
}

func (r *sanRig) wantLocks(t *testing.T, volume, want string) {
	t.Helper()
	if got := r.locks(t, volume); got != want {
		t.Fatalf("the locks on %s are %q, want %q", volume, got, want)
	}
}

// TestStorageVMs runs a VM on logical volumes, with one image and its definition on GFS2.
func TestStorageVMs(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	config := r.QEMUClusterConf(`<rm><vm name="vm1" path="/gfs" autostart="0"><action name="stop" timeout="5"/></vm>
		<vm name="thin" path="/gfs" autostart="0"><action name="stop" timeout="1"/></vm>
		<vm name="parts" path="/gfs" autostart="0"><action name="stop" timeout="1"/></vm></rm>`)
	for _, h := range r.Hosts { // libvirt before 10.10 gives QEMU no access to a data file on a device
		r.check(t, h.WriteFile("/etc/libvirt/qemu.conf", "namespaces = []\ncgroup_controllers = []\nuser = \"root\"\n", 0o600))
	}
	r.check(t, r.host2.WriteFile("/etc/libvirt/hooks/qemu", refusingHook, 0o755))
	const postFailDelay = 25 // time to restart cmand, in seconds
	r.form(t, strings.Replace(config, "<fence_daemon", fmt.Sprintf(`<fence_daemon post_fail_delay="%d"`, postFailDelay), 1), "libvirtd cmand")
	migrate := "clusvcadm -M vm:vm1 -m " + r.host2.ClusterName()
	r.step(t, "a start takes new volumes from the node that created them", func(t *testing.T) {
		r.sh(t, r.host2, lvmGuideCommand(t, "lvcreate -n lv_vm1")+"; lvcreate -n common -L 8M vg; truncate -s 1M /gfs/vm1.img; echo '"+volumeVM+"' >/gfs/vm1.xml")
		r.installVolumeWriter(t, r.host2, "/dev/vg/vm1")
		r.sh(t, r.host1, "clusvcadm -e vm:vm1")
		r.wantLocks(t, "vm1", "ex -")
		r.wantLocks(t, "common", "sh -")
		r.sh(t, r.host2, "fails 'locked by other host' lvchange -ay vg/vm1; test ! -e /dev/vg/vm1; fails 'vm:vm1 is started on host1' virsh create /gfs/vm1.xml")
		if out := r.sh(t, r.host2, "cmand doctor || true"); strings.Contains(out, "/dev/vg/vm1") {
			t.Errorf("doctor reports the inactive volume:\n%s", out)
		}
	})
	r.step(t, "a backup snapshot prevents live migration", func(t *testing.T) {
		r.sh(t, r.host1, lvmGuideCommand(t, "lvcreate -s -n")+"; fails 'original owner' "+migrate+"; lvremove -y vg/backup")
		r.awaitLog(t, r.host1, "has an LVM snapshot")
		r.wantLocks(t, "vm1", "ex -")
	})
	r.step(t, "pvmove prevents live migration", func(t *testing.T) {
		r.migrateDuringPVMove(t, r.host1, r.host2, "200-299")
		r.wantLocks(t, "vm1", "ex -")
	})
	r.step(t, "a failed migration restores the exclusive lock", func(t *testing.T) {
		r.sh(t, r.host2, "touch /run/refuse")
		r.sh(t, r.host1, "fails 'original owner' "+migrate)
		r.awaitLog(t, r.host1, "refused with an active volume")
		r.sh(t, r.host2, "rm /etc/libvirt/hooks/qemu")
		r.wantLocks(t, "vm1", "ex -")
	})
	r.step(t, "a target without the image is refused", func(t *testing.T) {
		r.sh(t, r.host2, "mount -t tmpfs empty /gfs")
		r.sh(t, r.host1, "fails 'original owner' "+migrate)
		r.awaitLog(t, r.host1, "disk /gfs/vm1.img does not exist")
		r.sh(t, r.host2, "umount /gfs")
		r.wantLocks(t, "vm1", "ex -")
	})
	r.step(t, "a restarted cmand restores the exclusive lock", func(t *testing.T) {
		r.sh(t, r.host1, "lvchange -asy vg/vm1")
		r.sh(t, r.host2, "lvchange -asy vg/vm1")
		r.sh(t, r.host1, "kill -9 $(pgrep -xf /usr/sbin/cmand); while pgrep -xf /usr/sbin/cmand; do :; done; /etc/rc.boot cmand")
		r.await(t, r.host1, "lvmlockctl -i | grep 'LK LV ex'")
		r.wantLocks(t, "vm1", "ex -")
	})
	r.step(t, "a thin volume moves only with its whole pool", r.relocateThinVolume)
	r.step(t, "a pool volume, a variable store and a data file follow their VM", r.migrateParts)
	r.step(t, "doctor names the devices file", r.diagnoseDevicesFile)
	r.step(t, "an extended volume migrates", func(t *testing.T) {
		r.sh(t, r.host1, lvmGuideCommand(t, "lvextend -L")+"; "+lvmGuideCommand(t, "virsh blockresize vm1 vda")+"; "+migrate)
		r.sh(t, r.host2, "test $(blockdev --getsz /dev/vg/vm1) = 131072")
		r.wantLocks(t, "vm1", "- ex")
		r.wantLocks(t, "common", "sh sh")
	})
	r.step(t, "a volume with a snapshot fails over, and a stop deactivates it", func(t *testing.T) {
		read := r.watchVolumeWriter(t, r.host2, "vg-vm1")
		r.sh(t, r.host2, "lvcreate -s -n backup -L 4M vg/vm1")
		outage := r.failOverVolumeWriter(t, r.host2, read).Seconds()
		t.Logf("the guest wrote again after %.0f s on the hosts' clocks, or %.0f s without post_fail_delay", outage, outage-postFailDelay)
		r.await(t, r.host1, "test -e /dev/vg/vm1 && clustat -s vm:vm1 | grep 'host1.*started'")
		r.sh(t, r.host1, "clusvcadm -d vm:vm1; test ! -e /dev/vg/vm1; test -b /dev/vg/common")
	})
	r.step(t, "a foreign or late group delays only its own VM", func(t *testing.T) { r.bootBesideOtherGroups(t, config) })
	r.fsck(t)
}

// TestStorageResources adds a service on new volumes, relocates it, and makes its stop fail.
func TestStorageResources(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	r.form(t, r.QEMUClusterConf(""), "cmand")
	next := strings.Replace(r.QEMUClusterConf(`<rm><service name="app" autostart="0">
		<lvm name="raw" vg_name="vg" lv_name="raw" self_fence="1"/>
		<fs name="ext" device="/dev/vg/ext" mountpoint="/ext" fstype="ext4"/>
		<clusterfs name="web" device="/dev/vg/web" mountpoint="/web" fstype="gfs2"/>
	</service></rm>`), `config_version="1"`, `config_version="2"`, 1)
	r.sh(t, r.host2, fmt.Sprintf(`for lv in raw ext web; do lvcreate -n $lv -L 64M vg; done
		mkfs.ext4 -q /dev/vg/ext; mkfs.gfs2 -OK -p lock_dlm -t lab:web -j 2 -J 8 /dev/vg/web
		echo '%s' >/root/next.conf; ccs_tool update /root/next.conf`, next))
	r.sh(t, r.host1, "clusvcadm -e app; echo kept | tee /ext/file /web/file")
	r.wantLocks(t, "ext", "ex -")
	r.sh(t, r.host2, "clusvcadm -r app; grep kept /ext/file; grep kept /web/file")
	r.wantLocks(t, "raw", "- ex")
	r.wantLocks(t, "ext", "- ex")
	r.wantLocks(t, "web", "sh sh")

	// self_fence follows the failed stop of a recovery, but not a requested one.
	r.sh(t, r.host2, "exec 3</dev/vg/raw; if clusvcadm -r app; then exit 1; fi; exec 3<&-; clusvcadm -d app; clusvcadm -e app")
	r.sh(t, r.host2, "rm /etc/rc.local; sync; exec 3</dev/vg/raw; (umount /ext; sleep 600) >/dev/null 2>&1 &")
	r.until(t, "host2 resets itself and is fenced", func() bool { return !r.host2.On() })
	r.await(t, r.host1, "grep kept /ext/file")
}

// awaitLog waits for a message about something that has already happened. cmand logs asynchronously.
func (r *sanRig) awaitLog(t *testing.T, h *Host, text string) {
	t.Helper()
	eventually(t, 30*time.Second, h.Name+" logs "+text, func() string {
		if log := r.log(h, "cmand.log"); !strings.Contains(log, text) {
			return log[max(0, len(log)-2000):]
		}
		return ""
	})
}

// TestStorageUnlockedGroup moves a volume with pvmove in a group without lvmlockd, where the other host keeps its old map.
func TestStorageUnlockedGroup(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", r.QEMUClusterConf(`<rm><vm name="vm1" xmlfile="/root/vm1.xml" autostart="0"/></rm>`), 0o640))
		r.check(t, h.WriteFile("/root/vm1.xml", oneDiskVM("vm1", "block", `dev="/dev/vg/vm1"`), 0o644))
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range r.Hosts {
		r.check(t, h.AwaitSSH(t.Context()))
	}
	r.sh(t, r.host1, "vgcreate vg "+SharedDisk+"; lvcreate -n vm1 -L 4M vg")
	r.installVolumeWriter(t, r.host1, "/dev/vg/vm1")
	for _, h := range r.Hosts {
		r.sh(t, h, "modprobe dm_mirror; vgchange -ay vg; /etc/rc.boot libvirtd cmand")
	}
	r.await(t, r.host1, "clustat -s vm:vm1 | grep disabled")
	r.sh(t, r.host1, "clusvcadm -e vm:vm1")
	moveTo := func(h *Host, extent int) func() writerSector {
		r.sh(t, h, fmt.Sprintf("pvmove --config global/use_lvmpolld=0 -i 1 --alloc anywhere -n vm1 %s %[1]s:%d", SharedDisk, extent))
		return r.watchVolumeWriter(t, h, "vg-vm1")
	}

	read := moveTo(r.host1, 10)
	r.sh(t, r.host1, "clusvcadm -M vm:vm1 -m "+r.host2.ClusterName())
	if tables := []string{r.sh(t, r.host1, "dmsetup table vg-vm1"), r.sh(t, r.host2, "dmsetup table vg-vm1")}; tables[0] != tables[1] {
		t.Fatalf("the guest has migrated from the extents %q to %q", tables[0], tables[1])
	}
	migrated := read()
	r.until(t, "the guest writes to the new extents", func() bool { return read().Count > migrated.Count })
	r.failOverVolumeWriter(t, r.host2, moveTo(r.host2, 20))
}
