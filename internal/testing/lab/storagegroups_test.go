package lab

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var lvmGuideNames = strings.NewReplacer("vg_cluster", "vg", "lv_vm1", "vm1", "/dev/sdb", SharedDisk, "vda", "hda", "50G", "48M", "80G", "64M", "5G", "4M")

// lvmGuideCommand returns the command of docs/storage.md that begins with prefix, with the lab's names and sizes.
func lvmGuideCommand(t *testing.T, prefix string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/storage.md")
	match := regexp.MustCompile("[\n`](" + regexp.QuoteMeta(prefix) + "[^\n`]*)").FindSubmatch(text)
	if match == nil {
		t.Fatalf("docs/storage.md has no command %q: %v", prefix, err)
	}
	return lvmGuideNames.Replace(string(match[1]))
}

// oneDiskVM returns the definition of a small VM whose disk has the given type and source.
func oneDiskVM(name, kind, source string) string {
	return fmt.Sprintf(`<domain type="qemu"><name>%s</name><memory unit="MiB">16</memory>
<os><type arch="x86_64" machine="pc">hvm</type></os><features><acpi/><tcg><tb-cache unit="MiB">8</tb-cache></tcg></features>
<devices><controller type="usb" model="none"/><memballoon model="none"/>
<disk type="%s"><driver type="raw" cache="none"/><source %s/><target dev="hda" bus="ide"/></disk></devices></domain>`, name, kind, source)
}

// wantOutput runs a command that may fail, and expects texts in its output.
func (r *sanRig) wantOutput(t *testing.T, h *Host, command string, texts ...string) {
	t.Helper()
	out := strings.Join(strings.Fields(r.sh(t, h, command+" 2>&1 || true")), " ")
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Errorf("%s: the output lacks %q: %s", command, text, out)
		}
	}
}

// relocateThinVolume relocates vm:thin with and without another active volume in its pool.
func (r *sanRig) relocateThinVolume(t *testing.T) {
	for _, h := range r.Hosts {
		r.sh(t, h, `modprobe dm_thin_pool; echo 'global { thin_check_executable = "" }' >>/etc/lvm/lvmlocal.conf`)
	}
	r.sh(t, r.host1, "lvcreate -T -L 16M vg/pool; lvcreate -T -V 8M -n t1 vg/pool; lvcreate -T -V 8M -n t2 vg/pool")
	r.installVolumeWriter(t, r.host1, "/dev/vg/t1")
	r.sh(t, r.host1, "echo '"+oneDiskVM("thin", "block", `dev="/dev/vg/t1"`)+"' >/gfs/thin.xml; clusvcadm -e vm:thin")
	const refusal = "thin pool vg/pool, which vg/t2 keeps locked"
	relocate, id := "clusvcadm -r vm:thin -m "+r.host2.ClusterName(), r.sh(t, r.host1, "virsh domid thin")
	r.wantOutput(t, r.host2, relocate+" --dry-run", refusal)
	r.wantOutput(t, r.host2, relocate, "original owner")
	r.awaitLog(t, r.host2, refusal)
	if now := r.sh(t, r.host1, "virsh domid thin"); now != id {
		t.Errorf("the refused relocation changed the domain ID from %q to %q", id, now)
	}
	r.sh(t, r.host1, "lvchange -an vg/t2; "+relocate)
	r.sh(t, r.host2, "test -b /dev/vg/t1; clusvcadm -d vm:thin")
}

// partsVM has a volume of a logical pool, and a variable store and a qcow2 data file on logical volumes.
const partsVM = `<domain type="qemu"><name>parts</name><memory unit="MiB">16</memory>
<os><type arch="x86_64" machine="pc">hvm</type><loader readonly="yes" type="pflash">/usr/share/seabios/bios-256k.bin</loader>
<nvram type="block"><source dev="/dev/vg/vars"/></nvram></os><features><acpi/><tcg><tb-cache unit="MiB">8</tb-cache></tcg></features>
<devices><controller type="usb" model="none"/><memballoon model="none"/>
<disk type="volume"><driver type="raw" cache="none"/><source pool="lvs" volume="pooled"/><target dev="hda" bus="ide"/></disk>
<disk type="file"><driver type="qcow2" cache="none"/><source file="/gfs/parts.qcow2"/><target dev="vdb"/></disk>
</devices></domain>`

// migrateParts starts, migrates and stops partsVM, while another VM locks a volume of the pool's group.
func (r *sanRig) migrateParts(t *testing.T) {
	for _, h := range r.Hosts {
		r.sh(t, h, "virsh pool-define-as lvs logical --source-name vg --target /dev/vg")
	}
	r.sh(t, r.host2, `for lv in pooled vars data; do lvcreate -n $lv -L 4M vg; done
		qemu-img create -f qcow2 -o data_file=/tmp/data /gfs/parts.qcow2 4M; qemu-img amend -o data_file=/dev/vg/data /gfs/parts.qcow2
		echo '`+partsVM+"' >/gfs/parts.xml")
	r.installVolumeWriter(t, r.host2, "/dev/vg/pooled")
	read := r.watchVolumeWriter(t, r.host2, "vg-pooled")
	for _, step := range []struct{ options, locks string }{
		{"-e vm:parts -m " + r.host1.ClusterName(), "ex -"}, {"-M vm:parts -m " + r.host2.ClusterName(), "- ex"}, {"-d vm:parts", "- -"},
	} {
		r.sh(t, r.host1, "clusvcadm "+step.options)
		for _, volume := range []string{"pooled", "vars", "data"} {
			r.wantLocks(t, volume, step.locks)
		}
		before := read()
		r.until(t, "the guest writes", func() bool { return read().Count > before.Count || step.locks == "- -" })
	}
}

// diagnoseDevicesFile gives host2 a devices file without the shared disk.
func (r *sanRig) diagnoseDevicesFile(t *testing.T) {
	r.sh(t, r.host2, `mkdir -p /etc/lvm/devices; echo VERSION=1.1.1 >/etc/lvm/devices/system.devices
		echo 'devices { use_devicesfile = 1 }' >>/etc/lvm/lvmlocal.conf; fails 'not found' vgs vg`)
	r.wantOutput(t, r.host2, "cmand doctor", lvmGuideCommand(t, "lvm lvmdevices --adddev"))
	r.sh(t, r.host2, "rm /etc/lvm/devices/system.devices; sync")
}

// bootBesideOtherGroups boots host2 beside a group that names another cluster, and without the group
// of a new VM. Only that VM may wait, and it must start without a command when its group appears.
func (r *sanRig) bootBesideOtherGroups(t *testing.T, config string) {
	r.sh(t, r.host1, `modprobe loop; for group in other late; do truncate -s 16M /tmp/$group; vgcreate --shared $group $(losetup -f --show /tmp/$group); done
		vgcfgbackup -f /tmp/backup other; sed -i 's/:lab"/:elsewhere"/' /tmp/backup; vgcfgrestore -y -f /tmp/backup other
		lvcreate -an -Zn -n disk -L 4M late; vgchange --lock-stop other late; losetup -D; cp /tmp/other /tmp/late /var/log`)
	for _, group := range []string{"other", "late"} {
		r.check(t, r.host2.WriteFile("/root/"+group, r.log(r.host1, group), 0o600))
	}
	next := strings.NewReplacer(`config_version="1"`, `config_version="2"`, "</rm>", `<vm name="late" path="/gfs"><action name="stop" timeout="1"/></vm></rm>`).Replace(config)
	r.sh(t, r.host1, "echo '"+oneDiskVM("late", "block", `dev="/dev/late/disk"`)+"' >/gfs/late.xml; echo '"+next+"' >/root/next.conf; ccs_tool update /root/next.conf")
	r.check(t, r.host2.WriteFile("/etc/rc.local", "modprobe loop; losetup -f /root/other; lvmconf --enable-cluster; /etc/rc.boot libvirtd cmand", 0o644))
	r.boot(t, r.host2)
	r.awaitLog(t, r.host2, "VG other start failed")
	r.wantOutput(t, r.host2, "cmand doctor", "volume group other belongs to the cluster elsewhere", "/dev/late/disk does not exist")
	r.sh(t, r.host2, "clusvcadm -e vm:vm1 -m "+r.host2.ClusterName()+"; test -b /dev/vg/vm1; clusvcadm -d vm:vm1")
	r.sh(t, r.host2, "if clustat -s vm:late | grep started; then exit 1; fi; losetup -f /root/late")
	r.await(t, r.host2, "clustat -s vm:late | grep 'host2.*started'")
	r.sh(t, r.host2, "test -b /dev/late/disk; clusvcadm -d vm:late")
}
