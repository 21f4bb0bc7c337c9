package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// servicePair is a toolPair with the service app, whose file system is on the LUN spare. Its application does not start
// while the file `broken` exists there. Each host has its own name for that LUN, friendlyName.
type servicePair struct{ *toolPair }

const appScript = `#!/bin/sh
case $1 in
start) [ ! -e /srv/app/broken ] && echo $(hostname) >>/srv/app/starts && touch /run/app ;;
stop) rm -f /run/app; [ ! -e /run/unstoppable ] ;;
status) [ -e /run/app ] || exit 3 ;;
esac
`

// newServicePair starts app on host1. `fs` has further attributes of its file system, and `others` further services,
// in which HOST1 stands for the name of that node.
func newServicePair(t *testing.T, fs, others string) *servicePair {
	return servicePairOn(t, newToolPair(t, 2), "spare", fs, others)
}

// servicePairOn is newServicePair with the file system on the given LUN.
func servicePairOn(t *testing.T, hosts *toolPair, lun, fs, others string) *servicePair {
	p := &servicePair{hosts}
	for _, h := range p.Hosts {
		assignName(t, h, lun)
		must(t, h.WriteFile("/root/app", appScript, 0o755))
	}
	run(t, p.host1, "mkfs.ext4", "-q", friendlyName)
	p.configure(t, "/>\n</cluster>", ` status_poll_interval="1"/>`+"\n</cluster>")
	services := fmt.Sprintf(`<service name="app" autostart="0"><fs name="app" device=%q mountpoint="/srv/app" fstype="ext4" %s>
		<script name="app" file="/root/app"><action name="status" interval="1"/></script></fs></service>%s</rm>`, friendlyName, fs, others)
	text := strings.Replace(run(t, p.host1, "cat", confFile), "</rm>", strings.ReplaceAll(services, "HOST1", p.host1.ClusterName()), 1)
	for _, h := range p.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	run(t, p.host1, "clusvcadm", "-e", "app")
	return p
}

func (p *servicePair) awaitApp(t *testing.T, on *Host) {
	t.Helper()
	awaitService(t, witnessDeadline, "service:app", "started "+on.ClusterName(), on)
}

// wantUnmounted requires that the service's mount point stays empty on both hosts for some time.
func (p *servicePair) wantUnmounted(t *testing.T, lasting time.Duration) {
	t.Helper()
	for end := time.Now().Add(lasting); ; time.Sleep(200 * time.Millisecond) {
		for _, h := range p.Hosts {
			shell(t, h, "! grep ' /srv/app ' /proc/self/mountinfo")
		}
		if time.Now().After(end) {
			return
		}
	}
}

// inDirectory leaves a process in the service's directory, as an administrator's shell would be.
const inDirectory = "cd /srv/app && setsid -f sleep 4711 </dev/null >/dev/null 2>&1"

// TestServiceDisk has an administrator work on the disk of a service.
func TestServiceDisk(t *testing.T) {
	p := newServicePair(t, "", "")
	p.step(t, "a repair", func(t *testing.T) {
		wantFailure(t, p.host1, "touch /srv/app/broken && clusvcadm -R app")
		shell(t, p.host1, "mount "+friendlyName+" /mnt && rm /mnt/broken && sync -f /mnt")
		p.wantUnmounted(t, prereq.ByTier(0, 35*time.Second))
		shell(t, p.host1, "! clustat --json | grep -e retrying -e 'repeats the start'")
		wantFailure(t, p.host2, "clusvcadm -e app")
		wantOutput(t, p.host2, "clustat --history app", "is mounted on /mnt")
		run(t, p.host1, "rm", friendlyName) // the device is then known there only by its identity
		wantFailure(t, p.host2, "clusvcadm -e app")
		assignName(t, p.host1, "spare")
		wantFailure(t, p.host2, "clusvcadm --dry-run -e app", "mounted on /mnt")
		if prereq.InLongTier() { // a node that joins makes the cluster try all stopped services
			p.killCmand(t, p.host2)
			p.awaitWhole(t)
		}
		p.wantUnmounted(t, prereq.ByTier(0, 5*time.Second))
		shell(t, p.host1, "umount /mnt && exec 3<>"+friendlyName+" && ! clusvcadm -e app -m "+p.host2.ClusterName()+" 3>&-") // as during fsck
		shell(t, p.host1, "mount "+friendlyName+" /srv/app && clusvcadm -e app")                                             // the start adopts this mount
		p.awaitApp(t, p.host1)
	})
	p.step(t, "another LUN on the standby", func(t *testing.T) {
		shell(t, p.host2, "mkfs.ext4 -qF "+lunPath("db"))
		assignName(t, p.host2, "db")
		awaitScript(t, p.host1, "! clusvcadm --dry-run -r app")
		wantFailure(t, p.host1, "clusvcadm -r app")
		wantOutput(t, p.host1, "clustat --check; cmand doctor; true", "mpathc is another device", "mpathc is not the same disk")
		shell(t, p.host1, "clusvcadm -d app && clusvcadm -e app -m "+p.host2.ClusterName())
		p.awaitApp(t, p.host1)
		shell(t, p.host2, "mount "+friendlyName+" /mnt && [ ! -e /mnt/starts ]")
		shell(t, p.host1, "clusvcadm -R app") // that mount is none of the service's file system
		run(t, p.host2, "umount", "/mnt")
		assignName(t, p.host2, "spare")
	})
	p.step(t, "a shell in the directory", func(t *testing.T) {
		wantFailure(t, p.host1, inDirectory+" && cd / && clusvcadm -r app", "running on original owner")
		wantOutput(t, p.host1, "[ -e /run/app ] && clustat --history app", "is still mounted", "sleep")
		p.awaitApp(t, p.host1)
		wantFailure(t, p.host1, "clusvcadm --drain "+p.host1.ClusterName(), "is still mounted")
		shell(t, p.host1, "[ -e /run/app ] && clusvcadm --undrain "+p.host1.ClusterName())
		wantFailure(t, p.host1, "clusvcadm -s app")
		for end := time.Now().Add(prereq.ByTier(0, 100*time.Second)); time.Now().Before(end) && p.host1.On(); {
			time.Sleep(time.Second)
		}
		shell(t, p.host1, "! clustat --json | grep fault_fencing && pkill -f 'sleep 4711$' && clusvcadm -d app && clusvcadm -e app")
	})
	if !prereq.InLongTier() {
		return
	}
	p.step(t, "a shell in the directory during an update", func(t *testing.T) {
		shell(t, p.host1, inDirectory+` && cd /root && ccs --getconf | sed 's/ fstype=/ options="noatime"&/' >next.conf &&
			ccs -f next.conf --incversion && ccs_tool update next.conf`)
		awaitOutputWithin(t, time.Minute, p.host2, "failed", "sh", "-c", "clustat | grep service:app")
		shell(t, p.host1, "! clustat --json | grep fault_fencing && pkill -f 'sleep 4711$' && clusvcadm -d app && clusvcadm -e app")
	})
}

// TestServiceFailsOver has a standby that reads the service's device, and a LUN that is late.
func TestServiceFailsOver(t *testing.T) {
	prereq.Long(t)
	p := newServicePair(t, "", "")
	p.step(t, "a late LUN", func(t *testing.T) {
		for _, h := range p.Hosts {
			run(t, h, "rm", friendlyName)
		}
		wantFailure(t, p.host1, typed("clusvcadm -R app"), "the cluster repeats the start")
		wantOutput(t, p.host2, typed("clustat"), "The cluster repeats the start")
		awaitStatus(t, p.host2, `"retrying": true`)
		assignName(t, p.host2, "db") // no retry may mount this one
		awaitStatus(t, p.host1, "mpathc is another device")
		assignName(t, p.host1, "spare")
		p.awaitApp(t, p.host1)
		assignName(t, p.host2, "spare")
	})
	p.step(t, "a read-only mount", func(t *testing.T) {
		shell(t, p.host2, "mount -o ro,noload "+friendlyName+" /mnt")
		wantFailure(t, p.host1, "rm /srv/app/starts && clusvcadm -r app")
		wantFailure(t, p.host1, "[ ! -e /srv/app/starts ] && clustat --check", "mounted on /mnt on host2")
		shell(t, p.host1, "rm /run/app")
		awaitScript(t, p.host1, "[ -e /srv/app/starts ]")
		p.awaitApp(t, p.host1)
	})
	p.step(t, "the owner loses its LUN beside that mount", func(t *testing.T) {
		// The dry run makes the owner report the loss, so that the recovery tries only the standby.
		shell(t, p.host1, "clusvcadm -Z app && rm "+friendlyName+" /run/app && ! clusvcadm --dry-run -r app && clusvcadm -U app")
		awaitOutputWithin(t, time.Minute, p.host2, "It is mounted on /mnt", "sh", "-c", "clustat --history app | grep recover | tail -n 1")
		run(t, p.host2, "umount", "/mnt")
		assignName(t, p.host1, "spare")
		p.awaitApp(t, p.host1)
	})
	p.step(t, "a read-only mount of a stopped service", func(t *testing.T) {
		shell(t, p.host2, "clusvcadm -d app && mount -o ro "+friendlyName+" /mnt")
		wantFailure(t, p.host1, "clusvcadm -e app")
		shell(t, p.host2, "umount /mnt && clusvcadm -e app -m "+p.host1.ClusterName())
	})
	p.step(t, "a reader", func(t *testing.T) {
		shell(t, p.host2, "setsid -f sleep 4711 <"+friendlyName+" >/dev/null 2>&1")
		must(t, p.host1.PowerOff())
		p.awaitApp(t, p.host2)
	})
}

// TestFailedRecovery has the stop of a recovery fail, first because of a shell and then for good.
func TestFailedRecovery(t *testing.T) {
	prereq.Long(t)
	const local = `<failoverdomains><failoverdomain name="one" restricted="1"><failoverdomainnode name="HOST1"/></failoverdomain></failoverdomains>
		<service name="local" domain="one" autostart="0"><script name="local" file="/root/local"/></service>`
	p := newServicePair(t, "", local)
	must(t, p.host1.WriteFile("/root/local", "#!/bin/sh\n[ $1 = status ] || echo $1 >>"+sharePath(p.share.name)+"/local\n", 0o755))
	shell(t, p.host1, "clusvcadm -e local && clusvcadm -e vm:web")
	const announced = "fault_fencing will reset host1[^ ]* at [0-9:]{8}.*run clusvcadm --shutdown service:app"
	p.step(t, "the repeated stop ends a shell", func(t *testing.T) {
		shell(t, p.host1, inDirectory+" && rm /run/app")
		awaitMatch(t, p.host2, announced, "clustat", "--check")
		awaitOutputWithin(t, 2*time.Minute, p.host2, "started", "clustat", "-s", "app")
		shell(t, p.host1, "! pgrep -f 'sleep 4711$' && clusvcadm -d app && clusvcadm -e app")
		p.wantOnlyOn(t, "web", p.host1, 1)
	})
	p.step(t, "the announced command prevents the reset", func(t *testing.T) {
		shell(t, p.host1, "touch /run/unstoppable && rm /run/app")
		awaitMatch(t, p.host2, announced, "clustat", "--check")
		awaitStatus(t, p.host2, `"command": "clusvcadm --shutdown service:app"`)
		try(t, p.host2, "clusvcadm", "--shutdown", "service:app")
		time.Sleep(75 * time.Second)
		shell(t, p.host1, "rm /run/unstoppable && clusvcadm -d app && clusvcadm -e app")
		p.wantOnlyOn(t, "web", p.host1, 1)
	})
	p.step(t, "the other services leave or stop before the reset", func(t *testing.T) {
		shell(t, p.host1, "touch /run/unstoppable && rm /run/app")
		awaitOutputWithin(t, 3*time.Minute, p.host2, "can neither run nor stop service:app", "sh", "-c", "clustat --history | grep evict")
		p.awaitApp(t, p.host2)
		if logged(t, p.host1, "cmand.log", "rebooting this node") == 0 {
			t.Error("host1 has reset itself before its log had the reason")
		}
		p.wantOnlyOn(t, "web", p.host2, 1)
		shell(t, p.host2, "tail -n 1 "+sharePath(p.share.name)+"/local | grep -x stop")
	})
}

// TestForceUnmountSparesGuests relocates a service beside guests in libvirt's mount namespaces. The host's mounts are
// shared, as under systemd.
func TestForceUnmountSparesGuests(t *testing.T) {
	p := newServicePair(t, `force_unmount="1"`, "")
	shell(t, p.host1, `clusvcadm -d app && mount --make-rshared / && clusvcadm -e app && mkdir -p /srv/app/home /export && mount --bind /srv/app/home /export
		clusvcadm -e vm:web && grep ' /export ' /proc/$(cat /run/libvirt/qemu/web.pid)/mountinfo
		[ $(readlink /proc/$(cat /run/libvirt/qemu/web.pid)/ns/mnt) != $(readlink /proc/self/ns/mnt) ]`)
	p.wantOnlyOn(t, "web", p.host1, 1)
	shell(t, p.host1, "clusvcadm -r app")
	p.awaitApp(t, p.host2)
	p.wantOnlyOn(t, "web", p.host1, 1)
	if !prereq.InLongTier() {
		return
	}
	p.step(t, "a copy that the host's unmount does not reach", func(t *testing.T) {
		shell(t, p.host1, `set -e; clusvcadm -r app; guest=$(cat /run/libvirt/qemu/web.pid)
			nsenter -m -t $guest sh -c 'mount --make-private /srv/app && mount --bind /srv/app /mnt'; clusvcadm -r app`)
		p.awaitApp(t, p.host2)
		p.wantOnlyOn(t, "web", p.host1, 1)
	})
	p.step(t, "a guest on a nested mount", func(t *testing.T) {
		wantFailure(t, p.host1, `clusvcadm -r app && mount -t tmpfs -o mode=777 none /srv/app/home && qemu-img create /srv/app/home/disk 1M &&
			sed -e '/<uuid>/d' -e 's,<name>db,<name>other,' -e "s,<disk type='block',<disk type='file'," -e "s,dev='`+lunPath("db")+`,file='/srv/app/home/disk," -e "s,cache='none',," /root/db.xml |
			virsh create /dev/stdin && clusvcadm -r app`, "service running on original owner")
		p.awaitApp(t, p.host1)
		wantOutput(t, p.host1, "virsh domstate other", "running")
	})
}

// TestServiceDeviceAfterAPowerFailure restarts both hosts while the name of the service's device means another LUN on
// host2.
func TestServiceDeviceAfterAPowerFailure(t *testing.T) {
	prereq.Long(t)
	p := newServicePair(t, "", "")
	shell(t, p.host2, "mkfs.ext4 -qF "+lunPath("db"))
	shell(t, p.host1, "clusvcadm --dry-run -r app && clusvcadm -d app")
	for _, h := range p.Hosts {
		must(t, h.PowerOff())
	}
	for h, lun := range map[*Host]string{p.host1: "spare", p.host2: "db"} {
		must(t, h.PowerOn(t.Context()))
		assignName(t, h, lun)
	}
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	p.step(t, "the other LUN is refused", func(t *testing.T) {
		shell(t, p.host2, "clusvcadm -e app -m "+p.host2.ClusterName())
		shell(t, p.host2, "! grep ' /srv/app ' /proc/self/mountinfo")
		p.awaitApp(t, p.host1)
		wantFailure(t, p.host1, typed("clusvcadm -r app"), "mpathc is another device")
		shell(t, p.host2, "mount "+friendlyName+" /mnt && [ ! -e /mnt/starts ] && umount /mnt")
	})
	p.step(t, "an enable accepts a new LUN on all nodes", func(t *testing.T) {
		shell(t, p.host1, "clusvcadm -d app")
		newScratchLUN(t, p.toolPair, "clone", p.luns["spare"])
		for _, h := range p.Hosts {
			assignName(t, h, "clone")
		}
		shell(t, p.host1, "clusvcadm -e app && clusvcadm -r app")
		p.awaitApp(t, p.host2)
		wantOutput(t, p.host2, "clustat --history app; clusvcadm -d app", "replace-disk")
	})
}
