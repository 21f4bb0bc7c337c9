package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func (g *siteGuest) backupOf(target string) string {
	return fmt.Sprintf("/srv/backup/%s/current/%s.qcow2", g.name, target)
}

func (p *site) backUp(t *testing.T, g *siteGuest) {
	g.sh(t, "clusvcadm --hold vm:$VM -- /root/vm-backup $VM /srv/backup/$VM")
	g.backup = map[string]stamps{}
	for _, target := range g.targets() {
		g.backup[target] = g.disks[target].stamps
		shell(t, g.on, g.backup[target].readFrom("qcow2", g.backupOf(target)))
	}
}

// backUpWithCheckpoint is a backup in the manner of virtnbdbackup, which leaves a bitmap in each image.
func (p *site) backUpWithCheckpoint(t *testing.T, g *siteGuest) {
	g.forget(t)
	p.plugAsDefined(t, g)
	p.names++
	g.checkpoint = fmt.Sprint("nightly", p.names)
	disks := ""
	for _, target := range g.targets() {
		disks += fmt.Sprintf("<disk name='%s' type='file'><target file='%s'/></disk>", target, p.newImage(g, "backup", "qcow2"))
	}
	allSucceed(t, g.on.WriteFile("/root/backup.xml", "<domainbackup><disks>"+disks+"</disks></domainbackup>", 0o644),
		g.on.WriteFile("/root/checkpoint.xml", "<domaincheckpoint><name>"+g.checkpoint+"</name></domaincheckpoint>", 0o644))
	g.sh(t, "virsh backup-begin $VM /root/backup.xml /root/checkpoint.xml")
	awaitScript(t, g.on, "virsh domjobinfo "+g.name+" | grep None")
}

// backUpBySnapshot is the script of libvirt's wiki: snapshot, copy, commit.
func (p *site) backUpBySnapshot(t *testing.T, g *siteGuest) {
	targets := g.targets(diskIsShared)
	p.overlay(t, g, "--no-metadata", targets...)
	for _, target := range targets {
		images := g.disks[target].images
		frozen := images[len(images)-2]
		g.sh(t, "cp %s /root/saved", frozen)
		p.commitDown(t, g, target, frozen)
	}
}

// readDuringRestart has a tool on each host that keeps the guest's images open for reading.
func (p *site) readDuringRestart(t *testing.T, g *siteGuest) {
	for _, h := range p.Hosts {
		for _, target := range g.targets(diskIsShared) {
			shell(t, h, fmt.Sprintf("exec 3<%s; sleep 600 >/dev/null 2>&1 & echo $! >>/root/readers", g.disks[target].image()))
		}
	}
	p.restart(t, g)
	p.check(t)
	for _, h := range p.Hosts {
		shell(t, h, "kill $(cat /root/readers) && rm /root/readers")
	}
}

// disableForRestore makes sure of a backup of the guest's first two disks, and shuts it down.
func (p *site) disableForRestore(t *testing.T, g *siteGuest) {
	if _, complete := g.backup["vdb"]; !complete {
		p.plugAsDefined(t, g)
		p.backUp(t, g)
		p.write(t, g, g.targets()...)
	}
	if slices.ContainsFunc(g.targets(), func(target string) bool { return !g.disks[target].defined }) {
		g.forget(t)
	}
	g.sh(t, "clusvcadm --shutdown vm:$VM")
	g.switchedOff()
	g.counts = guestCounts{}
}

// restore follows the manual.
func (p *site) restore(t *testing.T, g *siteGuest) {
	p.disableForRestore(t, g)
	for _, target := range []string{"vda", "vdb"} {
		d := g.disks[target]
		g.sh(t, "qemu-img convert -n -t none -O %s %s %s", imageFormat(d.image()), g.backupOf(target), d.image())
		d.stamps = g.backup[target]
	}
	g.sh(t, "clusvcadm --start vm:$VM -m %s", g.on.ClusterName())
}

// restoreWithDD leaves the backup in the cache of a host, whose LUN then takes some seconds to write it.
func (p *site) restoreWithDD(t *testing.T, g *siteGuest) {
	d := g.disks["vda"]
	if d.image() != siteLUN {
		g.forget(t)
		p.commitDown(t, g, "vda", siteLUN)
	}
	p.disableForRestore(t, g)
	p.holdOpen(t, p.lun.Name)
	g.sh(t, "qemu-img convert %s /root/saved; dd if=/root/saved of=%s bs=1M status=none", g.backupOf("vda"), siteLUN)
	d.stamps = g.backup["vda"]
	defer stallLUN(t, p.lun, 5*time.Second)()
	g.on = p.Hosts[p.IntN(2)]
	g.sh(t, "clusvcadm -e vm:$VM -m %s", g.on.ClusterName())
}

// addStallingLUN is Lab.AddVolume for a volume on a file system of its own, which stallLUN can freeze.
func addStallingLUN(t *testing.T, l *Lab, name string, size int64) *Volume {
	dir := filepath.Join(rackDir, name)
	script := `mkdir $0; truncate -s 256M $0.fs; mkfs.ext4 -q $0.fs; mount -o loop $0.fs $0; ln -s $0/lun $1`
	if out, err := exec.Command("sh", "-ec", script, dir, volumeFile(name)).CombinedOutput(); err != nil {
		t.Fatalf("cannot make a file system for the LUN: %v: %s", err, out)
	}
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	lun, err := l.AddVolume(t.Context(), name, size)
	must(t, err)
	return lun
}

// stallLUN holds all writes to a LUN of addStallingLUN for a while. The returned function waits for the end.
func stallLUN(t *testing.T, lun *Volume, length time.Duration) (await func()) {
	const freeze, thaw = 0xc0045877, 0xc0045878 // FIFREEZE and FITHAW
	f, err := os.Open(lun.file)
	must(t, err)
	must(t, unix.IoctlSetInt(int(f.Fd()), freeze, 0))
	thawed := make(chan error, 1)
	time.AfterFunc(length, func() { thawed <- unix.IoctlSetInt(int(f.Fd()), thaw, 0) })
	return func() { allSucceed(t, <-thawed, f.Close()) }
}
