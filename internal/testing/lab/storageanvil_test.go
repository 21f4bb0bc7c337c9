package lab

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// anvilFile is a cluster.conf of the Anvil! installer. It is not part of the repository.
const anvilFile = "../../../../shared/corpus/conf/wild_striker_anvil_kvm_rendered.conf"

// anvilScripts are the init scripts that the file names and Debian does not ship.
var anvilScripts = map[string]string{
	"libvirtd": `#!/bin/sh
case $1 in
start) exec /etc/rc.boot libvirtd ;;
stop) [ ! -e /run/libvirtd.pid ] || kill $(cat /run/libvirtd.pid) ;;
status) [ -e /run/libvirtd.pid ] || exit 3 ;;
esac
`,
	"wait-for-drbd": `#!/bin/sh
[ $1 != start ] || until grep -q 'ro:Primary/.* ds:UpToDate/' /proc/drbd; do sleep 1; done
`,
}

// TestStorageAnvil boots the Anvil! design with libvirtd stopped. Its services start libvirtd, DRBD,
// shared LVM and GFS2, and its VM then runs from a logical volume with a definition on GFS2.
func TestStorageAnvil(t *testing.T) {
	prereq.Long(t)
	config, err := os.ReadFile(anvilFile)
	if err != nil {
		t.Skip("no corpus here")
	}
	r := newSANRig(t, 2)
	resource, up, first, promote := r.drbdGuide(t)
	resource = strings.Replace(resource, "meta-disk", "startup { become-primary-on both; }\n    meta-disk", 1)
	var names string
	for _, h := range r.Hosts {
		names += fmt.Sprintf("%s an-a01n0%d.alteeve.ca\n%s an-a01n0%[2]d.ipmi\n", h.Address(Cluster), h.number, h.PowerAddress())
	}
	// Each host's private disk is a part of the LUN, so that it outlasts a power cut.
	const prepare = `modprobe loop; losetup -o %d00M --sizelimit 128M /dev/loop0 ` + SharedDisk + "; lvmconf --enable-cluster; /etc/rc.boot cmand"
	withoutServices := regexp.MustCompile(`(?s)<rm .*</rm>`).ReplaceAllString(string(config), "")
	for _, h := range r.Hosts {
		hosts, err := h.ReadFile("/etc/hosts")
		r.check(t, err)
		for path, text := range map[string]string{
			"/etc/hosts": hosts + names, "/etc/drbd.d/vm1.res": resource, "/etc/rc.local": fmt.Sprintf(prepare, 2*h.number),
			"/etc/cluster/cluster.conf": strings.Replace(withoutServices, `config_version="9"`, `config_version="8"`, 1),
			"/etc/lvm/lvmlocal.conf":    lvmWithoutUdev + "devices {\n\tglobal_filter = [\"a|drbd|\", \"r|.*|\"]\n}\n",
			"/root/vm.xml":              fmt.Sprintf(drbdWriter, "vm01-win2008", "/dev/an-a01n01_vg0/vm01"), "/root/vm.img": drbdWriterImage,
		} {
			r.check(t, h.WriteFile(path, text, 0o640))
		}
		for name, script := range anvilScripts {
			r.check(t, h.WriteFile("/etc/init.d/"+name, script, 0o755))
		}
		r.check(t, h.WriteFile("/usr/sbin/fence_ipmilan", labFenceAgent, 0o755))
	}
	r.boot(t, r.Hosts...)
	r.sh(t, r.host2, up+"mkdir /shared")
	r.sh(t, r.host1, up+first+promote+`vgcreate --shared an-a01n01_vg0 /dev/drbd0
		lvcreate -n shared -L 64M an-a01n01_vg0; lvcreate -n vm01 -L 4M an-a01n01_vg0
		dd if=/root/vm.img of=/dev/an-a01n01_vg0/vm01 oflag=direct
		mkfs.gfs2 -OK -p lock_dlm -t an-anvil-01:shared -j 2 -J 8 /dev/an-a01n01_vg0/shared
		mkdir /shared; mount -t gfs2 /dev/an-a01n01_vg0/shared /shared; mkdir /shared/definitions; cp /root/vm.xml /shared/definitions/vm01-win2008.xml
		umount /shared; vgchange -an an-a01n01_vg0; drbdadm secondary vm1; drbdadm down vm1; sync`)
	r.sh(t, r.host2, "drbdadm down vm1; sync")
	for _, h := range r.Hosts {
		r.check(t, h.PowerOff())
	}

	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", string(config), 0o640))
	}
	r.boot(t, r.Hosts...)
	r.await(t, r.host1, "sleep 2; [ $(clustat | grep -cE 'service:.*(started|failed)') = 4 ]")
	r.sh(t, r.host1, "clustat; [ $(clustat | grep -c 'service:.*started') = 4 ]; clusvcadm -e vm:vm01-win2008")
	r.await(t, r.host1, "[ $(dd if=/dev/an-a01n01_vg0/vm01 iflag=direct skip=1 count=1 status=none | od -An -tu4 -j36 -N4) -gt 1 ]")

	// The replica is found below the logical volume.
	r.sh(t, r.host2, "drbdsetup disk-options 0 --fencing=dont-care")
	r.sh(t, r.host1, "drbdsetup disk-options 0 --fencing=dont-care; drbdadm disconnect vm1")
	r.await(t, r.host1, "clustat --json -s vm:vm01-win2008 | grep 'DRBD device /dev/drbd0 .* is disconnected'")
}
