package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/testing/prereq"
)

// lunBoot logs in to the storage, and does the work of udev: it names the LUNs, and has kpartx map the partitions of the first.
const lunBoot = `exec >>/var/log/rc.local 2>&1
set -ex
mount --make-rshared /
modprobe -a softdog crc32c_generic iscsi_tcp
echo InitiatorName=iqn.2010-02.com.example:kernel-$(hostname) >/etc/iscsi/initiatorname.iscsi
iscsid
iscsiadm -m discovery -t sendtargets -p ` + storageName + ` --login
for n in 1 2 3 4 5; do
	until ls /sys/class/iscsi_session/*/device/target*/*:$n/block/*/dev; do sleep 1; done
	ln -s $(ls /sys/class/iscsi_session/*/device/target*/*:$n/block) /dev/lun$n
done
DM_DISABLE_UDEV=1 kpartx -av $(realpath /dev/lun1)
/etc/rc.boot libvirtd
[ ! -e ` + enabledFile + ` ] || /etc/rc.boot cmand
touch /run/booted
`

// startOnLUNs boots a pair with the file of ccs --setup. Its witness is /dev/lun2.
func (r *sanRig) startOnLUNs(t *testing.T) {
	for _, h := range r.Hosts {
		must(t, h.WriteFile(confFile, string(setup.Recommended("lab", setupNodes(r.Hosts), "/dev/lun2")), 0o640))
		must(t, h.WriteFile("/etc/rc.local", lunBoot, 0o644))
	}
	must(t, r.PowerOn(t.Context()))
	for _, h := range r.Hosts {
		must(t, h.AwaitSSH(t.Context()))
		r.await(t, h, "test -e /run/booted")
	}
	r.sh(t, r.host1, "echo y | mkqdisk -l lab -c /dev/lun2")
	for _, h := range r.Hosts {
		r.sh(t, h, "touch "+enabledFile+"; sync; /etc/rc.boot cmand")
	}
	r.awaitVotes(t)
}

// awaitVotes waits until both hosts are members, and have the vote of the witness.
func (r *sanRig) awaitVotes(t *testing.T) {
	t.Helper()
	for _, h := range r.Hosts {
		must(t, h.AwaitSSH(t.Context()))
		r.await(t, h, `{ sleep 2; corosync-quorumtool -s | grep 'Total votes: *3' && clustat --json | grep '"voting": true'; }`)
	}
}

// TestStorageCachedServiceDisk relocates services to a host on which one program holds their LUNs open, and another has read
// them, as a backup does.
func TestStorageCachedServiceDisk(t *testing.T) {
	prereq.Long(t)
	prereq.Programs(t, "kpartx")
	// A mount of ext4 discards the cache only if it changes the device's block size. fsck runs before that, and replays the
	// journal that it finds in the cache.
	services := []struct {
		name, device, attributes string
		blockSize                int
	}{
		{"plain", "/dev/lun3", "", 4096},
		{"small", "/dev/lun4", "", 1024},
		{"checked", "/dev/lun5", `force_fsck="1"`, 4096},
	}
	r := newSANRig(t, 2)
	r.startOnLUNs(t)
	var elements strings.Builder
	for _, s := range services {
		r.sh(t, r.host1, fmt.Sprintf("mkfs.ext4 -q -b %d -E nodiscard %s 8M; sleep 86400 <%[2]s >/dev/null 2>&1 &", s.blockSize, s.device))
		fmt.Fprintf(&elements, `<service name=%q autostart="0"><fs name=%[1]q device=%q mountpoint="/srv/%[1]s" fstype="ext4" %[3]s/></service>`, s.name, s.device, s.attributes)
	}
	r.sh(t, r.host1, `sed -E 's|(<rm .*)/>|\1>`+elements.String()+`</rm>|; s/config_version="1"/config_version="2"/' `+confFile+" >/root/next.conf; ccs_tool update /root/next.conf")
	for _, s := range services {
		t.Run(s.name, func(t *testing.T) {
			dir := "/srv/" + s.name
			r.sh(t, r.host2, fmt.Sprintf("clusvcadm -e %s -m %s; echo 1 >%s/first; sync -f %[3]s", s.name, r.host2.ClusterName(), dir))
			r.sh(t, r.host1, "head -c 8M "+s.device+" >/dev/null")
			r.sh(t, r.host2, "echo 2 >"+dir+"/second; clusvcadm -r "+s.name+" -m "+r.host1.ClusterName())
			if got := r.sh(t, r.host1, "cd "+dir+"; cat first second 2>&1 || true"); got != "1\n2\n" {
				t.Errorf("host1 reads %q; want both files that host2 has written", got)
			}
			r.sh(t, r.host1, "clusvcadm -d "+s.name)
			r.sh(t, r.host2, "e2fsck -fn "+s.device)
		})
	}
}
