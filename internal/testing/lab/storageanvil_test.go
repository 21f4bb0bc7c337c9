package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// anvilServices is the <rm> section for the nodes %[1]s and %[2]s. Each node has its own copy of
// the storage stack and of libvirtd, in a restricted failover domain.
const anvilServices = `<rm>
  <failoverdomains>
    <failoverdomain name="first" restricted="1" nofailback="1"><failoverdomainnode name="%[1]s"/></failoverdomain>
    <failoverdomain name="second" restricted="1" nofailback="1"><failoverdomainnode name="%[2]s"/></failoverdomain>
    <failoverdomain name="both" restricted="1" nofailback="1" ordered="1">
      <failoverdomainnode name="%[1]s" priority="1"/>
      <failoverdomainnode name="%[2]s" priority="2"/>
    </failoverdomain>
  </failoverdomains>
  <resources>
    <script name="drbd" file="/etc/init.d/drbd"/>
    <script name="wait-for-drbd" file="/etc/init.d/wait-for-drbd"/>
    <script name="clvmd" file="/etc/init.d/clvmd"/>
    <script name="libvirtd" file="/etc/init.d/libvirtd"/>
    <clusterfs name="shared" device="/dev/vg/shared" mountpoint="/shared" fstype="gfs2" force_unmount="1"/>
  </resources>
  <service name="storage1" domain="first" recovery="restart">` + anvilStack + `</service>
  <service name="storage2" domain="second" recovery="restart">` + anvilStack + `</service>
  <service name="libvirtd1" domain="first" recovery="restart"><script ref="libvirtd"/></service>
  <service name="libvirtd2" domain="second" recovery="restart"><script ref="libvirtd"/></service>
  <vm name="vm1" domain="both" path="/shared/definitions/" autostart="0" recovery="restart"/>
</rm>
`

const anvilStack = `<script ref="drbd"><script ref="wait-for-drbd"><script ref="clvmd"><clusterfs ref="shared"/></script></script></script>`

// anvilScripts are the init scripts that anvilServices names and Debian does not ship.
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
	r := newSANRig(t, 2)
	resource, up, first, promote := r.drbdGuide(t)
	resource = strings.Replace(resource, "meta-disk", "startup { become-primary-on both; }\n    meta-disk", 1)
	// Each host's private disk is a part of the LUN, so that it outlasts a power cut.
	const prepare = `modprobe loop; losetup -o %d00M --sizelimit 128M /dev/loop0 ` + SharedDisk + "; lvmconf --enable-cluster; /etc/rc.boot cmand"
	for _, h := range r.Hosts {
		for path, text := range map[string]string{
			"/etc/drbd.d/vm1.res": resource, "/etc/rc.local": fmt.Sprintf(prepare, 2*h.number),
			"/etc/lvm/lvmlocal.conf": lvmWithoutUdev + "devices {\n\tglobal_filter = [\"a|drbd|\", \"r|.*|\"]\n}\n",
			"/root/vm.xml":           fmt.Sprintf(drbdWriter, "vm1", "/dev/vg/vm1"), "/root/vm.img": drbdWriterImage,
		} {
			r.check(t, h.WriteFile(path, text, 0o640))
		}
		for name, script := range anvilScripts {
			r.check(t, h.WriteFile("/etc/init.d/"+name, script, 0o755))
		}
	}
	r.boot(t, r.Hosts...)
	r.sh(t, r.host2, up+"mkdir /shared")
	r.sh(t, r.host1, up+first+promote+`vgcreate --shared vg /dev/drbd0
		lvcreate -n shared -L 64M vg; lvcreate -n vm1 -L 4M vg
		dd if=/root/vm.img of=/dev/vg/vm1 oflag=direct
		mkfs.gfs2 -OK -p lock_dlm -t lab:shared -j 2 -J 8 /dev/vg/shared
		mkdir /shared; mount -t gfs2 /dev/vg/shared /shared; mkdir /shared/definitions; cp /root/vm.xml /shared/definitions/vm1.xml
		umount /shared; vgchange -an vg; drbdadm secondary vm1; drbdadm down vm1; sync`)
	r.sh(t, r.host2, "drbdadm down vm1; sync")
	for _, h := range r.Hosts {
		r.check(t, h.PowerOff())
	}

	config := r.QEMUClusterConf(fmt.Sprintf(anvilServices, r.host1.ClusterName(), r.host2.ClusterName()))
	config = strings.Replace(config, `config_version="1"`, `config_version="2"`, 1)
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", config, 0o640))
	}
	r.boot(t, r.Hosts...)
	r.await(t, r.host1, "sleep 2; [ $(clustat | grep -cE 'service:.*(started|failed)') = 4 ]")
	r.sh(t, r.host1, "clustat; [ $(clustat | grep -c 'service:.*started') = 4 ]; clusvcadm -e vm:vm1")
	r.await(t, r.host1, "[ $(dd if=/dev/vg/vm1 iflag=direct skip=1 count=1 status=none | od -An -tu4 -j36 -N4) -gt 1 ]")

	// The replica is found below the logical volume.
	r.sh(t, r.host2, "drbdsetup disk-options 0 --fencing=dont-care")
	r.sh(t, r.host1, "drbdsetup disk-options 0 --fencing=dont-care; drbdadm disconnect vm1")
	r.await(t, r.host1, "clustat --json -s vm:vm1 | grep 'DRBD device /dev/drbd0 .* is disconnected'")
}
