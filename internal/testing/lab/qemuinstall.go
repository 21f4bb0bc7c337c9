package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// qemuInit is process 1 of a QEMU host. Its arguments are the host's two addresses.
const qemuInit = `#!/bin/busybox sh
export PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mkdir /dev/pts /dev/shm
mount -t devpts -o gid=5 devpts /dev/pts
for dir in /dev/shm /tmp; do mount -t tmpfs tmpfs $dir; done
mount -t tmpfs -o mode=755 tmpfs /run
mount -t 9p -o trans=virtio,msize=512000,noxattr log /var/log
mount -t 9p -o trans=virtio,msize=512000,noxattr capabilities /var/cache/libvirt
mkdir -p /var/lib/libvirt/qemu
mount -t tmpfs tmpfs /var/lib/libvirt/qemu # 9p has no sockets
rm -f /usr/bin/qemu-system-i386 # libvirtd would probe it
mkdir /run/lock /run/sshd
ln -s . /dev/misc # where udev puts DLM's devices
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
echo 300 >/sys/block/sda/device/timeout
hostname -F /etc/hostname
ip addr add %s/24 dev eth0
ip addr add %s/24 dev eth1
for link in lo eth0 eth1; do ip link set $link up; done
syslogd -O /var/log/syslog
/usr/sbin/sshd -E /var/log/sshd.log
[ ! -e /etc/rc.local ] || setsid /bin/sh /etc/rc.local </dev/null
while :; do sleep 86400; done # reaps orphans meanwhile
`

// lvmWithoutUdev also trims the memory that each LVM command locks.
const lvmWithoutUdev = `activation {
	udev_sync = 0
	udev_rules = 0
	monitoring = 0
	reserved_memory = 0
}
`

// labFenceAgent drives the BMCs like fence_ipmilan, whose Python interpreter takes an emulated
// host several seconds to start. It leaves the victim off.
const labFenceAgent = `#!/bin/sh
[ $# = 0 ] || exit 1 # no metadata
while IFS== read -r name value; do
	case $name in
	action) action=$value ;;
	ipaddr) address=$value ;;
	delay) sleep "$value" ;;
	esac
done
power() { ipmitool -H "$address" -U ` + PowerUser + ` -P ` + PowerPassword + ` chassis power "$1"; }
case ${action:-reboot} in
off | reboot) power off && power status | grep -q 'is off' ;;
on) power on ;;
status | monitor) state=$(power status) || exit 1; [ "$action ${state##* }" != 'status off' ] || exit 2 ;;
*) exit 1 ;;
esac
`

// installQEMUFiles adds what a host with its own kernel needs to its disk.
func (h *Host) installQEMUFiles() error {
	return errors.Join(
		h.WriteFile("/etc/rc.init", fmt.Sprintf(qemuInit, h.Address(Public), h.Address(Cluster)), 0o755),
		h.Remove("/usr/sbin/modprobe"), // the stub that protects the kernel of namespace hosts
		h.WriteFile("/etc/fstab", "", 0o644),
		h.WriteFile("/etc/lvm/lvmlocal.conf", lvmWithoutUdev, 0o644),
		h.WriteFile("/usr/sbin/fence_lab", labFenceAgent, 0o755),
		h.WriteFile("/etc/cluster/cluster.conf", h.lab.QEMUClusterConf(""), 0o640),
		h.WriteFile("/etc/cluster/authkey", strings.Repeat("lab key ", 32), 0o400),
		os.MkdirAll(h.Path("/usr/lib"), 0o755),
		os.Symlink(hostKernelDir+"/lib/modules", h.Path("/usr/lib/modules")),
		os.MkdirAll(qemuCapabilities, 0o755),
	)
}

// QEMUClusterConf returns a cluster.conf for QEMU hosts, with extra elements at its end. The
// token is long enough for hosts that get a fraction of a core. corosync holds an idle token
// after one rotation instead of 30, which saves most of its CPU time.
func (l *Lab) QEMUClusterConf(extra string) string {
	var nodes, devices strings.Builder
	for _, h := range l.Hosts {
		fmt.Fprintf(&nodes, `    <clusternode name="%s" nodeid="%d"><fence><method name="1"><device name="power-%s"/></method></fence></clusternode>`+"\n", h.ClusterName(), h.number, h.Name)
		fmt.Fprintf(&devices, `    <fencedevice name="power-%s" agent="fence_lab" ipaddr="%s"/>`+"\n", h.Name, h.PowerAddress())
	}
	cman, token := "<cman/>", 24000/l.clock.slowdown
	if len(l.Hosts) == 2 {
		cman = `<cman two_node="1" expected_votes="1"/>`
	}
	return fmt.Sprintf(`<cluster name="lab" config_version="1">
  %s
  <totem token="%d" join="500" seqno_unchanged_const="1"/>
  <fence_daemon post_join_delay="600"/>
  <clusternodes>
%s  </clusternodes>
  <fencedevices>
%s  </fencedevices>
%s</cluster>
`, cman, token, &nodes, &devices, extra)
}

// makeInstall installs the existing build of the repository at source under dir.
func makeInstall(ctx context.Context, source, dir string) error {
	if out, err := exec.CommandContext(ctx, "make", "-s", "-C", source, "-o", "build", "install", "DESTDIR="+dir).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot install the build in %s (run make build first): %v: %s", source, err, out)
	}
	return nil
}

// Reinstall replaces a QEMU host's programs with the build at source. It restarts nothing.
func (h *Host) Reinstall(ctx context.Context, source string) error {
	if !h.On() {
		return makeInstall(ctx, source, h.Path("/"))
	}
	// The host moves the files into place itself, so that its cache stays valid.
	stage, err := os.MkdirTemp(h.Path("/"), "stage")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stage)
	if err := makeInstall(ctx, source, stage); err != nil {
		return err
	}
	out, err := h.Run(ctx, "sh", "-c", `for dir in usr/sbin usr/lib/fangnetz etc/init.d; do mv -f /$0/$dir/* /$dir || exit; done`, filepath.Base(stage))
	return errors.Join(err, out.Err())
}
