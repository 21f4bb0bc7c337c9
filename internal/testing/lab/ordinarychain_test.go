package lab

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// newImage returns an unused name beside the guest's images.
func (p *site) newImage(g *siteGuest, label, format string) string {
	p.names++
	return fmt.Sprintf("%s/%s-%s.%d.%s", siteDir, g.name, label, p.names, format)
}

func (p *site) anyDisk(g *siteGuest, conditions ...func(*siteDisk) bool) (string, *siteDisk) {
	targets := g.targets(append(conditions, diskIsShared)...)
	target := targets[p.IntN(len(targets))]
	return target, g.disks[target]
}

// forget removes the snapshot and the checkpoint, which libvirt cannot keep across a change of the disks.
func (g *siteGuest) forget(t *testing.T) {
	if g.internal != nil {
		g.sh(t, "virsh snapshot-delete $VM internal")
	}
	if g.external {
		g.sh(t, "virsh snapshot-delete $VM external --metadata")
	}
	if g.checkpoint != "" {
		script := "virsh checkpoint-delete $VM %[1]s"
		if g.bitmapsLost {
			script += " || virsh checkpoint-delete $VM %[1]s --metadata || ! virsh checkpoint-info $VM %[1]s"
		}
		g.sh(t, script, g.checkpoint)
	}
	g.internal, g.external, g.checkpoint, g.bitmapsLost = nil, false, "", false
}

// overlay makes an external snapshot of some disks.
func (p *site) overlay(t *testing.T, g *siteGuest, options string, targets ...string) {
	g.forget(t)
	for _, target := range g.targets() {
		d, spec := g.disks[target], "snapshot=no"
		if slices.Contains(targets, target) {
			d.images = append(d.images, p.newImage(g, target, "qcow2"))
			spec = "file=" + d.image()
		}
		options += fmt.Sprintf(" --diskspec %s,%s", target, spec)
	}
	g.sh(t, "virsh snapshot-create-as $VM external --disk-only --atomic %s", options)
	p.write(t, g, targets...)
}

// deepDisk returns a disk with at least that many images of its own, as after some nightly snapshots.
func (p *site) deepDisk(t *testing.T, g *siteGuest, images int) (string, *siteDisk) {
	target, d := p.anyDisk(g)
	g.forget(t)
	for len(d.own()) < images {
		p.overlay(t, g, "--no-metadata", target)
		g.awaitWriting(t)
	}
	return target, d
}

// discard takes images out of a chain. Not every site deletes them.
func (p *site) discard(t *testing.T, g *siteGuest, d *siteDisk, images ...string) {
	if p.IntN(2) == 0 {
		g.sh(t, "rm -f %s", strings.Join(images, " "))
	}
	d.images = slices.DeleteFunc(slices.Clone(d.images), func(image string) bool { return slices.Contains(images, image) })
}

func (p *site) snapshotWithoutMetadata(t *testing.T, g *siteGuest) {
	p.overlay(t, g, "--no-metadata", g.targets(diskIsShared)...)
}

func (p *site) snapshotWithMetadata(t *testing.T, g *siteGuest) {
	p.detachAll(t, g, diskIsLocal)
	p.overlay(t, g, "", g.targets()...)
	g.external = true
}

func (p *site) deleteExternal(t *testing.T, g *siteGuest) {
	if !g.external {
		p.plugAsDefined(t, g)
		p.snapshotWithMetadata(t, g)
	}
	g.sh(t, "virsh snapshot-delete $VM external")
	g.external = false
	for _, target := range g.targets() {
		p.discard(t, g, g.disks[target], g.disks[target].image())
	}
}

func (p *site) snapshotInternally(t *testing.T, g *siteGuest) {
	g.forget(t)
	p.plugAsDefined(t, g)
	g.sh(t, "virsh snapshot-create-as $VM internal")
	saved := g.copied()
	g.internal = &saved
}

func (p *site) needInternal(t *testing.T, g *siteGuest) {
	if g.internal == nil {
		p.snapshotInternally(t, g)
		p.write(t, g, g.targets()...)
	}
}

func (p *site) deleteInternal(t *testing.T, g *siteGuest) {
	p.needInternal(t, g)
	g.forget(t)
}

// revert has libvirt replace the guest's QEMU.
func (p *site) revert(t *testing.T, g *siteGuest) {
	p.needInternal(t, g)
	g.sh(t, "virsh snapshot-revert $VM internal")
	g.siteHardware = g.internal.copied()
	g.qemu, g.booted, g.counts = 0, false, guestCounts{}
}

// commitDown merges all images above one into it.
func (p *site) commitDown(t *testing.T, g *siteGuest, target, base string) {
	d := g.disks[target]
	g.sh(t, "virsh blockcommit $VM %s --base %s --active --pivot --wait", target, base)
	p.discard(t, g, d, d.images[slices.Index(d.images, base)+1:]...)
}

func (p *site) commitActive(t *testing.T, g *siteGuest) {
	target, d := p.deepDisk(t, g, 2)
	p.commitDown(t, g, target, d.own()[p.IntN(len(d.own())-1)])
}

// mergeInto commits the image above the nth one of a disk's own, while the guest writes further up.
func (p *site) mergeInto(t *testing.T, g *siteGuest, target string, n int) {
	d := g.disks[target]
	g.sh(t, "virsh blockcommit $VM %s --top %s --base %s --wait", target, d.own()[n+1], d.own()[n])
	p.discard(t, g, d, d.own()[n+1])
}

func (p *site) mergeOldest(t *testing.T, g *siteGuest) {
	target, _ := p.deepDisk(t, g, 4)
	p.mergeInto(t, g, target, 0)
}

// mergeOnBusyServer delays only cmand, whose look at the new chain then takes seconds.
func (p *site) mergeOnBusyServer(t *testing.T, g *siteGuest) {
	target, _ := p.deepDisk(t, g, 3)
	p.during(t, probesOnly+storageSlow, func() { p.mergeInto(t, g, target, 0) })
}

func (p *site) mergeMiddle(t *testing.T, g *siteGuest) {
	target, d := p.deepDisk(t, g, 4)
	p.mergeInto(t, g, target, 1+p.IntN(len(d.own())-3))
}

func (p *site) abortCommit(t *testing.T, g *siteGuest) {
	target, _ := p.deepDisk(t, g, 2)
	g.sh(t, "virsh blockcommit $VM %s --active --shallow --wait; virsh blockjob $VM %[1]s --abort", target)
}

// pull leaves a template or a LUN in the chain.
func (p *site) pull(t *testing.T, g *siteGuest) {
	target, d := p.deepDisk(t, g, 3)
	pulled, base := d.images[:len(d.images)-1], ""
	if d.linked || !diskIsFile(d) || p.IntN(2) == 0 {
		pulled, base = pulled[1:], " --base "+pulled[0]
	}
	g.sh(t, "virsh blockpull $VM %s --wait%s", target, base)
	g.request(t, target, "flush") // QEMU 7.2 keeps the tables of the pulled data in memory until the guest's next flush
	p.discard(t, g, d, pulled...)
}

func (p *site) resize(t *testing.T, g *siteGuest) {
	g.forget(t)
	target, d := p.anyDisk(g)
	d.size += 1 << 20
	if !diskIsFile(d) {
		growLUN(t, p.lun, d.size, p.Hosts)
	}
	g.sh(t, "virsh blockresize $VM %s %dB", target, d.size)
}

// tryOnOverlay tries something out on an overlay of a disk, on the other host. The overlay stays.
func (p *site) tryOnOverlay(t *testing.T, g *siteGuest) {
	p.plugAsDefined(t, g)
	d, overlay := g.disks["vdb"], p.newImage(g, "test", "qcow2")
	d.idle = true
	run(t, p.peer(g.on), "sh", "-ec", fmt.Sprintf("%s; qemu-io -c 'write -P 255 %d 64k' %s", createOverlay(d.image(), overlay), stampGap, overlay))
}

// copyDisk leaves a copy of the active image, which has the same backing file, and a flat one as virt-clone makes it.
func (p *site) copyDisk(t *testing.T, g *siteGuest) {
	_, d := p.anyDisk(g)
	format := imageFormat(d.image())
	g.sh(t, "cp %s %s; qemu-img convert -U -f %s -O qcow2 %[1]s %[4]s", d.image(), p.newImage(g, "copy", format), format, p.newImage(g, "clone", "qcow2"))
}

func (p *site) moveDisk(t *testing.T, g *siteGuest) {
	p.plugAsDefined(t, g)
	g.forget(t)
	target, d := p.anyDisk(g, diskIsFile, func(d *siteDisk) bool { return !d.linked })
	to := p.newImage(g, target, imageFormat(d.image()))
	g.sh(t, "clusvcadm --move-disk vm:$VM --disk %s --to %s", target, to)
	p.discard(t, g, d, d.images...)
	d.images = []string{to}
}
