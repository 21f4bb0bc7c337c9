package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// sanlockUnits does the work of the guide's units. The hosts have no watchdog device, and a short
// I/O timeout shortens the wait for leases. lvmlockd needs udev's link to the lease volume, the
// first mapped device, before LVM would create the link itself.
const sanlockUnits = `mkdir -p /run/lvm /run/sanlock /dev/mapper
sanlock daemon -w 0 -U root -G root </dev/null >/dev/null 2>&1
until sanlock client status; do sleep 1; done
lvmlockd --sanlock-timeout 2 </dev/null >/dev/null 2>&1
until lvmlockctl -i; do sleep 1; done
busybox sh -c 'until [ -e /dev/dm-0 ]; do sleep 0.1; done; ln -s ../dm-0 /dev/mapper/vg-lvmlock' </dev/null >/dev/null 2>&1 &
`

// TestStorageSanlock migrates a writing guest in a sanlock group, and cuts the power of its host.
// The VM must start without a command once the dead host's lease has expired.
func TestStorageSanlock(t *testing.T) {
	prereq.Long(t)
	r := newSlowedSANRig(t, 2, 2) // most of the test is the wait for the lease
	blocks := storageGuideBlocks(t, "Shared LVM with sanlock", 3)
	settings, _, create := blocks[0], blocks[1], blocks[2]
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", r.QEMUClusterConf(`<rm><vm name="vm1" xmlfile="/root/vm1.xml" autostart="0"><action name="stop" timeout="1"/></vm></rm>`), 0o640))
		r.check(t, h.WriteFile("/root/vm1.xml", oneDiskVM("vm1", "block", `dev="/dev/vg/vm1"`), 0o644))
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range r.Hosts {
		r.check(t, h.AwaitSSH(t.Context()))
		own := strings.Replace(settings, "host_id = 1", fmt.Sprint("host_id = ", h.number), 1)
		r.sh(t, h, "echo '"+own+"' >>/etc/lvm/lvmlocal.conf; "+sanlockUnits+"/etc/rc.boot libvirtd cmand")
	}
	r.sh(t, r.host2, lvmGuideNames.Replace(create)+"vgs -o lock_type vg | grep sanlock")
	r.installVolumeWriter(t, r.host2, "/dev/vg/vm1")
	read := r.watchVolumeWriter(t, r.host2, "vg-vm1")
	r.await(t, r.host1, "clustat -s vm:vm1 | grep disabled")
	r.sh(t, r.host1, "clusvcadm -e vm:vm1 -m "+r.host1.ClusterName()) // also starts the group on host1
	r.wantLocks(t, "vm1", "ex -")
	r.until(t, "the guest writes", func() bool { return read().Count > 0 })
	r.sh(t, r.host1, "clusvcadm -M vm:vm1 -m "+r.host2.ClusterName())
	r.wantLocks(t, "vm1", "- ex")
	t.Logf("the guest wrote again after %.0f s on the hosts' clocks", r.failOverVolumeWriter(t, r.host2, read).Seconds())
	r.await(t, r.host1, "clustat -s vm:vm1 | grep 'host1.*started'")
	r.sh(t, r.host1, "clusvcadm -d vm:vm1; test ! -e /dev/vg/vm1")
}
