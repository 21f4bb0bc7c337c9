package lab

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// lvmGuideCommand returns the command of docs/storage.md that begins with prefix, with the lab's names and sizes.
func lvmGuideCommand(t *testing.T, prefix string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/storage.md")
	match := regexp.MustCompile("[\n`](" + regexp.QuoteMeta(prefix) + "[^\n`]*)").FindSubmatch(text)
	if match == nil {
		t.Fatalf("docs/storage.md has no command %q: %v", prefix, err)
	}
	return strings.NewReplacer("vg_cluster", "vg", "lv_vm1", "vm1", "/dev/sdb", SharedDisk, "vda", "hda",
		"50G", "48M", "80G", "64M", "5G", "4M").Replace(string(match[1]))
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

// diagnoseGroups gives vm:thin a disk in a logical pool, and host2 a devices file without the shared disk.
func (r *sanRig) diagnoseGroups(t *testing.T) {
	r.sh(t, r.host2, "virsh pool-define-as lvs logical --source-name vg --target /dev/vg; echo '"+oneDiskVM("thin", "volume", `pool="lvs" volume="t2"`)+"' >/gfs/thin.xml")
	r.wantOutput(t, r.host2, "clusvcadm -e vm:thin --dry-run -m "+r.host2.ClusterName(), "<source dev='/dev/vg/t2'/>")
	r.sh(t, r.host2, `rm -f /gfs/thin.xml; mkdir -p /etc/lvm/devices; echo VERSION=1.1.1 >/etc/lvm/devices/system.devices
		echo 'devices { use_devicesfile = 1 }' >>/etc/lvm/lvmlocal.conf; fails 'not found' vgs vg`)
	r.wantOutput(t, r.host2, "cmand doctor", lvmGuideCommand(t, "lvm lvmdevices --adddev"))
	r.sh(t, r.host2, "rm /etc/lvm/devices/system.devices; sync")
}

// bootBesideForeignGroup expects the storage of host2 to become ready beside a group that names another cluster.
func (r *sanRig) bootBesideForeignGroup(t *testing.T) {
	r.sh(t, r.host1, `modprobe loop; truncate -s 16M /tmp/foreign; disk=$(losetup -f --show /tmp/foreign)
		vgcreate --shared other $disk; vgcfgbackup -f /tmp/other other; sed -i 's/:lab"/:elsewhere"/' /tmp/other
		vgcfgrestore -y -f /tmp/other other; vgchange --lock-stop other; losetup -d $disk; cp /tmp/foreign /var/log/foreign`)
	r.check(t, r.host2.WriteFile("/root/foreign", r.log(r.host1, "foreign"), 0o600))
	r.check(t, r.host2.WriteFile("/etc/rc.local", "modprobe loop; losetup -f /root/foreign; lvmconf --enable-cluster; /etc/rc.boot libvirtd cmand", 0o644))
	r.boot(t, r.host2)
	r.awaitLog(t, r.host2, "VG other start failed")
	r.wantOutput(t, r.host2, "cmand doctor", "volume group other belongs to the cluster elsewhere")
}
