package lab

import (
	"fmt"
	"path"
	"strings"
	"testing"
)

// attach hot-plugs a new disk. It first detaches the earlier ones if the guest has no slot left.
func (p *site) attach(t *testing.T, g *siteGuest, d siteDisk) {
	g.forget(t)
	if g.disks["vdc"] != nil && g.disks["vdd"] != nil {
		p.detachAll(t, g)
	}
	target := "vdc"
	if g.disks[target] != nil {
		target = "vdd"
	}
	image := p.newImage(g, target, "qcow2")
	if d.local {
		image = "/var/tmp/" + path.Base(image)
	}
	d.images, d.size = []string{image}, siteDiskSize
	g.disks[target] = &d
	g.sh(t, "%s; virsh attach-disk $VM %s %s --subdriver qcow2 %s", createImage(image), image, target, virshScope(d.defined))
	p.write(t, g, target)
}

func virshScope(defined bool) string {
	if defined {
		return "--live --config"
	}
	return "--live"
}

func (p *site) attachLive(t *testing.T, g *siteGuest)    { p.attach(t, g, siteDisk{}) }
func (p *site) attachDefined(t *testing.T, g *siteGuest) { p.attach(t, g, siteDisk{defined: true}) }
func (p *site) attachLocal(t *testing.T, g *siteGuest)   { p.attach(t, g, siteDisk{local: true}) }

// eject does what a guest's ACPI driver does to release a PCI device. If asked is set, it first waits for the host's request.
func (g *siteGuest) eject(t *testing.T, target string, asked bool) {
	var bus string
	var address, selector int
	get := func(object, property string, value any) {
		must(t, g.qmp("qom-get", map[string]string{"path": object, "property": property}, value))
	}
	get(diskDevice(target), "addr", &address)
	get(diskDevice(target), "parent_bus", &bus)
	get(bus, "acpi-pcihp-bsel", &selector)
	ports := map[string]int{"pc": 0xae00, "q35": 0xcc0}[g.machine] // QEMU's docs/specs/acpi_pci_hotplug.rst
	g.hmp(t, "o /w %d %d", ports+16, selector)
	eventually(t, siteDeadline, g.name+" is asked to release "+target, func() string {
		if asked && strings.HasSuffix(g.hmp(t, "i /w %d", ports+4), "0x00000000") {
			return "no slot is marked"
		}
		return ""
	})
	g.hmp(t, "o /w %d %d", ports+8, 1<<(address>>3))
	awaitScript(t, g.on, fmt.Sprintf("! virsh domblklist %s | grep -w %s", g.name, target))
}

// detachAll removes the hot-plugged disks that meet all conditions.
func (p *site) detachAll(t *testing.T, g *siteGuest, conditions ...func(*siteDisk) bool) {
	for _, target := range g.targets(conditions...) {
		if target < "vdc" {
			continue
		}
		g.forget(t)
		d := g.disks[target]
		command := fmt.Sprintf("virsh detach-disk %s %s %s", g.name, target, virshScope(d.defined))
		t.Logf("%s# %s", g.on.Name, command)
		detached := inBackground(t, g.on, command)
		g.eject(t, target, true)
		must(t, detached().Err())
		p.discard(t, g, d, d.images...)
		delete(g.disks, target)
	}
}

func (p *site) detach(t *testing.T, g *siteGuest) {
	if g.disks["vdc"] == nil && g.disks["vdd"] == nil {
		p.attach(t, g, siteDisk{defined: p.IntN(2) == 0})
		p.check(t)
	}
	p.detachAll(t, g)
}

// plugAsDefined leaves the guest with exactly the disks of its definition.
func (p *site) plugAsDefined(t *testing.T, g *siteGuest) {
	p.detachAll(t, g, func(d *siteDisk) bool { return !d.defined })
	if g.disks["vdb"].unplugged {
		p.restart(t, g)
		p.checkGuest(t, g)
	}
}

// guestUnplugs is the user who ejects the data disk, as Windows offers.
func (p *site) guestUnplugs(t *testing.T, g *siteGuest) {
	g.forget(t)
	if !g.disks["vdb"].unplugged {
		g.eject(t, "vdb", false)
	}
	g.disks["vdb"].unplugged = true
}

func (p *site) changeMedium(t *testing.T, g *siteGuest, medium string, defined bool) {
	action := "--eject"
	if medium != "" {
		action = medium + " --update"
		g.sh(t, "truncate -s 64K %s", medium)
	}
	g.sh(t, "virsh change-media $VM %s %s %s", g.cdTarget(), action, virshScope(defined))
	g.medium, g.trayOpen = medium, false
	if defined {
		g.definedMedium = medium
	}
}

func (p *site) insertCD(t *testing.T, g *siteGuest) {
	p.changeMedium(t, g, p.newImage(g, "cd", "iso"), p.IntN(2) == 0)
}

func (p *site) ejectCD(t *testing.T, g *siteGuest) {
	if g.medium == "" {
		p.insertCD(t, g)
	}
	p.changeMedium(t, g, "", g.definedMedium != "" && p.IntN(3) == 0)
	g.trayOpen = true // libvirt may leave an empty drive open
}

func (p *site) guestOpensTray(t *testing.T, g *siteGuest) {
	if g.medium == "" {
		p.insertCD(t, g)
	}
	device := map[string]string{"q35": "sata0-0-0", "pc": "ide0-0-0"}[g.machine]
	must(t, g.qmp("blockdev-open-tray", map[string]string{"id": device}, &struct{}{}))
	awaitScript(t, g.on, "virsh dumpxml "+g.name+" | grep \"tray='open'\"")
	g.trayOpen = true
}

func (p *site) edit(t *testing.T, g *siteGuest) {
	p.names++
	g.definedTitle = fmt.Sprint("edit", p.names)
	g.sh(t, "virsh dumpxml --inactive $VM | sed 's,<title>.*<,<title>%s<,' | virsh define /dev/stdin", g.definedTitle)
}

// guestSleeps enters ACPI's state S3. The guest has no waking vector, so the BIOS boots it when it is woken.
func (p *site) guestSleeps(t *testing.T, g *siteGuest) {
	g.hmp(t, "o /h 0x604 0x2400")
	eventually(t, siteDeadline, g.name+" is woken", func() string {
		if now, err := g.readCounts(); err == nil && now.atBoot == g.counts.atBoot {
			return "it has not booted"
		}
		return "" // the check reports a lost QEMU
	})
	g.booted = false
}
