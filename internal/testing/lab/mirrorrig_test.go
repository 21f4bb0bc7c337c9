package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/host/drbd"
)

// mirrorRig is a pair of emulated hosts that have a local disk each, and no shared one.
type mirrorRig struct {
	*sanRig
	pair []*Host
}

// mirrorBoot waits while /var/log/stay-off exists, because the fence agent switches a dead host on again. With
// /var/log/no-carrier, the direct cable gets no address, as under systemd-networkd. With /var/log/no-volume, the volume
// of web stays inactive.
const mirrorBoot = `while [ -e /var/log/stay-off ]; do sleep 1; done
export NOTIFY_SOCKET=/run/notify
dmesg -w >>/var/log/kernel &
[ ! -e /var/log/watchdog-card ] || modprobe i6300esb
[ ! -e /etc/modules-load.d/softdog.conf ] || modprobe softdog
[ ! -e /var/log/no-carrier ] || ip addr flush dev eth1
[ ! -s /etc/fstab ] || { modprobe nfsv4; timeout 15 mount -a; }
vgchange -ay
[ ! -e /var/log/no-volume ] || lvchange -an vms/web
/etc/rc.boot libvirtd
[ ! -e ` + enabledFile + ` ] || /etc/rc.boot cmand
touch /run/booted
`

// mirrorSystemctl is the part of systemctl that tells cmand about a shutdown.
const mirrorSystemctl = `#!/bin/sh
case $1 in
is-system-running) cat /run/stopping || echo running ;;
mask | list-jobs) ;;
*) NOTIFY_SOCKET=/run/notify exec /usr/sbin/lab-systemctl "$@" ;;
esac
`

const mirrorReboot = "#!/bin/sh\nsetsid sh -c 'echo stopping >/run/stopping; systemctl stop cmand; sync; touch /var/log/halted' </dev/null >/dev/null 2>&1 &\n"

// newMirrorRig boots plain hosts. A third one has an NFS server without exports.
func newMirrorRig(t testing.TB, hosts int) *mirrorRig { return newSlowedMirrorRig(t, hosts, 2) }

func newSlowedMirrorRig(t testing.TB, hosts, slowdown int) *mirrorRig {
	return mirrorRigIn(t, newSlowedSANRig(t, hosts, slowdown))
}

// newCabledMirrorRig has the wiring of the guide, and hardware watchdogs. Those keep real time, so they expire early.
// The other rigs have a second switch in place of the direct cable, and softdog.
func newCabledMirrorRig(t testing.TB) *mirrorRig {
	rig := newSlowedSANRig(t, 3, 2)
	rig.UseDirectCable()
	r := mirrorRigIn(t, rig)
	r.both(t, "touch /var/log/watchdog-card; modprobe i6300esb")
	return r
}

func mirrorRigIn(t testing.TB, rig *sanRig) *mirrorRig {
	r := &mirrorRig{sanRig: rig}
	r.pair = r.Hosts[:2]
	for _, h := range r.Hosts[2:] {
		r.check(t, errors.Join(h.FitLocalDisk(), h.WriteFile("/etc/rc.local", witnessBoot, 0o755), h.WriteFile("/etc/nfs.conf", exportRoot, 0o644)))
	}
	for _, h := range r.pair {
		r.check(t, errors.Join(h.FitLocalDisk(), os.Remove(h.Path(confFile)), os.Remove(h.Path("/etc/cluster/authkey"))))
		for path, text := range map[string]string{
			"/etc/rc.local": mirrorBoot, "/usr/sbin/systemctl": mirrorSystemctl, "/usr/sbin/lab-systemctl": systemctlScript, "/usr/sbin/reboot": mirrorReboot,
			"/srv/guest.img": counterImage, "/srv/ballast": strings.Repeat("ballast.", 6<<17),
		} {
			r.check(t, h.WriteFile(path, text, 0o755))
		}
		r.check(t, h.WriteFile("/root/password", PowerPassword+"\n", 0o600))
	}
	r.check(t, r.PowerOn(t.Context()))
	r.switchOn(t, r.Hosts...)
	return r
}

// restToken changes no timeout. It saves CPU time, as in QEMUClusterConf.
const restToken = "ccs --change totem seqno_unchanged_const=1"

// setUp creates the cluster with the file of ccs --setup.
func (r *mirrorRig) setUp(t testing.TB, witness string) {
	r.setUpWith(t, "--second-link --witness "+witness)
}

func (r *mirrorRig) setUpWith(t testing.TB, options string) {
	r.both(t, "vgs vms || vgcreate vms "+SharedDisk)
	r.sh(t, r.host1, fmt.Sprintf("ccs --setup pair %s --bmc-user %s --password-file /root/password %s=%s %s=%s",
		options, PowerUser, r.host1.FQDN(), r.host1.PowerAddress(), r.host2.FQDN(), r.host2.PowerAddress()))
	r.sh(t, r.host1, restToken)
}

// exportRoot has the NFS server take its paths from the third host's disk, because it cannot export 9p.
const exportRoot = "[exports]\nrootdir=/export\n"

// witnessBoot starts the kernel's NFS server. The disk also keeps the server's list of clients.
const witnessBoot = `modprobe ext4; modprobe nfsd; mkdir -p /export
mount ` + SharedDisk + ` /export || { mkfs.ext4 -q -E lazy_itable_init=0 ` + SharedDisk + ` 32M; mount ` + SharedDisk + ` /export; }
mkdir -p /export/srv /export/nfs/v4recovery; touch /export/nfs/etab; mount --bind /export/nfs /var/lib/nfs; mount --bind /export/srv /srv
mount -t nfsd nfsd /proc/fs/nfsd
exportfs -r
rpc.mountd -N 3
nfsdcld
rpc.nfsd -N 3 4
touch /run/booted
`

// serveWitness shares a directory of the third host as the guide says, and returns its mount point.
func (r *mirrorRig) serveWitness(t testing.TB) string {
	r.both(t, "modprobe nfsv4")
	r.follow(t, manualSection(t, "mirror.md", "Share a directory for the witness"), nil)
	r.sh(t, r.Hosts[2], "sync")
	return "/srv/witness"
}

// addMirror returns the path of a new mirror.
func (r *mirrorRig) addMirror(t testing.TB, name string) string {
	r.both(t, "lvcreate -L 16M vms -n "+name)
	words := strings.Fields(r.sh(t, r.host1, "ccs --addmirror "+name+" /dev/vms/"+name))
	return words[len(words)-1]
}

// addGuest installs the counter on a mirror of the same name, and has the cluster start it.
func (r *mirrorRig) addGuest(t testing.TB, h *Host, name, path string, ballast bool) {
	r.addDefinedGuest(t, h, name, path, counterXML(name, path, ballast))
}

func (r *mirrorRig) addDefinedGuest(t testing.TB, h *Host, name, path, definition string) {
	r.sh(t, h, fmt.Sprintf(`drbdadm primary %s; dd if=/srv/guest.img of=%s bs=1M oflag=direct; drbdadm secondary %[1]s
		echo '%[3]s' >/tmp/guest.xml; virsh define /tmp/guest.xml; ccs --addvm %[1]s autostart=0 --activate; clusvcadm -e vm:%[1]s -m %[4]s`,
		name, path, definition, h.FQDN()))
	r.writes(t, name)
	r.both(t, "sync")
}

func (r *mirrorRig) both(t testing.TB, script string) {
	t.Helper()
	for _, h := range r.pair {
		r.sh(t, h, script)
	}
}

func (r *mirrorRig) other(h *Host) *Host { return r.pair[2-h.number] }

// switchOff cuts the power of hosts at one instant. They run nothing until switchOn.
func (r *mirrorRig) switchOff(t testing.TB, hosts ...*Host) {
	for _, h := range hosts {
		r.hang(t, h)
	}
	for _, h := range hosts {
		r.check(t, h.PowerOff())
	}
}

func (r *mirrorRig) hang(t testing.TB, h *Host) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.init == nil {
		return
	}
	r.check(t, errors.Join(h.init.Process.Signal(syscall.SIGSTOP), os.WriteFile(filepath.Join(h.Logs(), "stay-off"), nil, 0o644)))
	hangUp(h)
}

// hangUp ends the connection that the commands for a host share.
func hangUp(h *Host) {
	_ = exec.Command("ssh", "-F", sshConfigFile, "-O", "exit", h.Name).Run() // there may be no connection
}

func (r *mirrorRig) switchOn(t testing.TB, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		r.check(t, os.RemoveAll(filepath.Join(h.Logs(), "stay-off")))
		if !h.On() {
			r.check(t, h.PowerOn(t.Context()))
		}
	}
	for _, h := range hosts {
		r.check(t, h.AwaitSSH(t.Context()))
		r.await(t, h, "test -e /run/booted")
	}
}

// awaitSignal waits until a script has created a file in a host's /var/log, and removes it.
func (r *mirrorRig) awaitSignal(t testing.TB, h *Host, file string) {
	t.Helper()
	r.until(t, h.Name+" creates "+file, func() bool { return os.Remove(filepath.Join(h.Logs(), file)) == nil })
}

// link connects or cuts the direct cable, which is also the second cluster link.
func (r *mirrorRig) link(t testing.TB, up bool) {
	if up {
		r.check(t, r.host2.Mend(t.Context(), Cluster))
	} else {
		r.check(t, r.host2.Cut(t.Context(), Cluster))
	}
}

func (r *mirrorRig) sleep(d time.Duration) { time.Sleep(d * time.Duration(r.clock.slowdown)) }

func (r *mirrorRig) awaitAlarm(t testing.TB, h *Host, pattern string) {
	t.Helper()
	t.Log(r.sh(t, h, `set +x; until clustat --check | grep "`+pattern+`"; do sleep 2; done`))
}

// awaitOrder waits until the cluster reports no problem, and each guest's host is its only Primary. The warning
// about a flapping node is true, and lasts an hour.
func (r *mirrorRig) awaitOrder(t testing.TB, vms ...string) {
	t.Helper()
	for _, vm := range vms {
		h := r.writes(t, vm).host
		r.await(t, h, "drbdadm role "+vm+" | grep Primary/Secondary && drbdadm dstate "+vm+" | grep UpToDate/UpToDate")
	}
	for _, h := range r.pair {
		r.await(t, h, "! drbdsetup show all | grep allow-two-primaries")
	}
	const flaps = `grep -E '^CLUSTER WARNING - [^ ]+ has been lost three times within an hour [|]' /var/log/check`
	r.await(t, r.host1, "clustat --check >/var/log/check || "+flaps)
}

func (r *mirrorRig) migrate(t testing.TB, vm string, to *Host) {
	t.Helper()
	r.sh(t, r.host1, "clusvcadm -M vm:"+vm+" -m "+to.FQDN())
}

// useTwoPrimaries ends the management of DRBD, and promotes web on both hosts.
func (r *mirrorRig) useTwoPrimaries(t testing.TB) {
	r.sh(t, r.host1, "ccs --change rm drbd=manual")
	r.both(t, "while test -e "+drbd.MarkDir+"/web; do sleep 1; done; drbdadm net-options --protocol=C --allow-two-primaries=yes web")
	r.both(t, "drbdadm primary web")
}

var suspension = regexp.MustCompile(`\[ *([\d.]+)\] drbd (\S+): .*susp\( (\d) ->`)

// suspensions returns how long DRBD has held I/O after noticing each loss of its peer, on the host's clock.
func suspensions(kernelLog string) (seconds []float64) {
	began := map[string]float64{}
	for _, found := range suspension.FindAllStringSubmatch(kernelLog, -1) {
		if at, _ := strconv.ParseFloat(found[1], 64); found[3] == "0" {
			began[found[2]] = at
		} else {
			seconds = append(seconds, at-began[found[2]])
		}
	}
	return seconds
}
