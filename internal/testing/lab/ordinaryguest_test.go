package lab

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// siteCode is the boot sector of a siteGuest. It counts in the second sector of its boot disk, obeys the power button, and
// halts after an I/O error. The BIOS negotiates no write cache, so QEMU flushes each write before it acknowledges it.
const siteCode = "\x31\xc0\x8e\xd8\x8e\xc0\xfb" + // ds = es = 0; sti
	"\xba\x02\x06\xb8\x00\x01\xef" + // enable the power button at port 0x602
	"\xb4\x02\xe8\x32\x00" + // read the sector to 0x8000
	"\x66\xa1\x00\x80\x66\xa3\x04\x82" + // copy its count to 0x8204
	"\x66\xff\x06\x00\x80\xb4\x03\xe8\x20\x00" + // loop: count++; write the sector
	"\x66\xa1\x00\x80\x66\xa3\x00\x82" + // copy the acknowledged count to 0x8200
	"\xb9\x04\x00\xf4\xe2\xfd" + // hlt for four timer ticks
	"\xba\x00\x06\xed\xf6\xc4\x01\x74\xdf" + // jmp loop, unless port 0x600 shows the power button
	"\xb2\x04\xb8\x00\x20\xef" + // power off
	"\xf4\xeb\xfd" + // halt: hlt forever
	"\xb0\x01\xbb\x00\x80\xb9\x02\x00\xba\x80\x00\xcd\x13\x72\xee\xc3" // int 0x13 for the sector; jc halt; ret

const (
	siteDir      = "/srv/pair"
	siteLUN      = "/dev/mapper/db"
	siteDiskSize = 2 << 20
	stampGap     = 64 << 10 // a cluster of qcow2, so that the stamps of a disk lie in different layers
)

// stamps are the bytes that fill the first sector of each stampGap of a disk, from the second one on.
type stamps [12]byte

// siteDisk is a virtio disk as its guest must find it.
type siteDisk struct {
	images []string // the last one is active
	size   int64
	stamps stamps

	linked    bool // the first image is a template
	defined   bool // the definition has it
	local     bool // only the guest's host has it
	unplugged bool // by the guest, until its next start
	idle      bool // the guest leaves it alone until its next start
}

func (d *siteDisk) image() string { return d.images[len(d.images)-1] }

// own returns the images that no other guest may use.
func (d *siteDisk) own() []string {
	if d.linked {
		return d.images[1:]
	}
	return d.images
}

// imageFormat derives the format of an image from its name.
func imageFormat(image string) string {
	if strings.HasSuffix(image, ".qcow2") {
		return "qcow2"
	}
	return "raw"
}

// siteHardware is the part of a guest that an internal snapshot saves.
type siteHardware struct {
	disks                 map[string]*siteDisk // by target
	medium, definedMedium string               // in the CD drive
	trayOpen              bool
	title, definedTitle   string
}

func (hw siteHardware) copied() siteHardware {
	hw.disks = maps.Clone(hw.disks)
	for target, d := range hw.disks {
		twin := *d
		twin.images = slices.Clone(d.images)
		hw.disks[target] = &twin
	}
	return hw
}

// targets returns the plugged disks that meet all conditions, in order.
func (hw siteHardware) targets(conditions ...func(*siteDisk) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(hw.disks)), func(target string) bool {
		d := hw.disks[target]
		return d.unplugged || slices.ContainsFunc(conditions, func(holds func(*siteDisk) bool) bool { return !holds(d) })
	})
}

func diskIsShared(d *siteDisk) bool { return !d.local }
func diskIsLocal(d *siteDisk) bool  { return d.local }
func diskIsFile(d *siteDisk) bool   { return d.images[0] != siteLUN }

// siteGuest is what the administrator and the users of a guest expect of it.
type siteGuest struct {
	siteHardware
	name, machine string
	port          int  // of its display; 0 for an automatic one
	sleeps        bool // it has no <pm>, like a definition from RHCS
	on            *Host

	qemu   int         // 0 if a step has given cause for a new one
	booted bool        // false if a step has given cause for a boot
	counts guestCounts // at the last check

	internal    *siteHardware // at the internal snapshot "internal"
	external    bool          // libvirt knows its active images as the snapshot "external"
	checkpoint  string
	bitmapsLost bool              // a power cut may have cost it the checkpoint
	backup      map[string]stamps // by target, in its current backup
}

// restarted expects a new QEMU with the drives that the administrator has given the guest.
func (g *siteGuest) restarted() {
	g.qemu, g.booted, g.trayOpen, g.title = 0, false, false, g.definedTitle
	for _, d := range g.disks {
		d.unplugged, d.idle = false, false
	}
}

// switchedOff expects the guest to return with nothing but its definition, as in libvirt.
func (g *siteGuest) switchedOff() {
	g.restarted()
	g.medium = g.definedMedium
	maps.DeleteFunc(g.disks, func(_ string, d *siteDisk) bool { return !d.defined })
}

func (g *siteGuest) cdTarget() string {
	return map[string]string{"q35": "sda", "pc": "hda"}[g.machine]
}

// diskDevice is QEMU's path of the device that libvirt creates for a target.
func diskDevice(target string) string {
	return fmt.Sprint("/machine/peripheral/virtio-disk", target[2]-'a')
}

// xml has what virt-install gives a guest, without a network and USB. It names no cache mode and no error policy.
func (g *siteGuest) xml() string {
	devices, pm, display := "", "<pm><suspend-to-mem enabled='no'/><suspend-to-disk enabled='no'/></pm>", "port='-1'"
	for _, target := range g.targets() {
		image := g.disks[target].image()
		source := fmt.Sprintf("type='file'><source file='%s'/>", image)
		if image == siteLUN {
			source = fmt.Sprintf("type='block'><source dev='%s'/>", image)
		}
		devices += fmt.Sprintf("<disk %s<driver name='qemu' type='%s' discard='unmap'/><target dev='%s' bus='virtio'/></disk>", source, imageFormat(image), target)
	}
	bus := "ide"
	if g.machine == "q35" {
		bus = "sata"
		devices += "<controller type='pci' model='pcie-root'/>" + strings.Repeat("<controller type='pci' model='pcie-root-port'/>", 8)
	}
	if g.sleeps {
		pm = ""
	}
	if g.port != 0 {
		display = fmt.Sprintf("port='%d'", g.port)
	}
	return fmt.Sprintf(`<domain type='qemu'><name>%s</name><title>%s</title><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='%s'>hvm</type><boot dev='hd'/></os>
<features><acpi/><apic/><tcg><tb-cache unit='MiB'>4</tb-cache></tcg></features><clock offset='utc'/>%s
<devices>%s<controller type='usb' model='none'/>
<disk type='file' device='cdrom'><driver name='qemu' type='raw'/><source file='%s'/><target dev='%s' bus='%s'/><readonly/></disk>
<console type='pty'/><channel type='unix'><source mode='bind'/><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
<graphics type='vnc' %s/><video><model type='vga' vram='1024'/></video><memballoon model='virtio'/></devices>
%s</domain>`, g.name, g.title, g.machine, pm, devices, g.medium, g.cdTarget(), bus, display, g.commandLine())
}

// newSiteGuest creates a boot disk and a data disk, and defines the guest. A boot disk of two images is a linked clone.
func newSiteGuest(t *testing.T, g siteGuest, data string, system ...string) *siteGuest {
	g.medium, g.title = siteDir+"/install.iso", "new"
	g.definedMedium, g.definedTitle = g.medium, g.title
	g.disks = map[string]*siteDisk{
		"vda": {images: system, size: siteDiskSize, defined: true, linked: len(system) > 1},
		"vdb": {images: []string{data}, size: siteDiskSize, defined: true},
	}
	content := make([]byte, siteDiskSize)
	copy(content, siteCode)
	copy(content[510:], "\x55\xaa")
	allSucceed(t, os.WriteFile(g.on.Path("/root/system"), content, 0o644), g.on.WriteFile("/root/guest.xml", g.xml(), 0o644))
	script := fmt.Sprintf("truncate -s 64K %s; qemu-img convert -t none -O %s /root/system %s; %s", g.medium, imageFormat(system[0]), system[0], createImage(data))
	if len(system) > 1 {
		script += "; " + createOverlay(system[0], system[1])
	}
	g.sh(t, "%s; virsh define /root/guest.xml", script)
	return &g
}

func createImage(image string) string {
	return fmt.Sprintf("qemu-img create -q -f %s %s %d", imageFormat(image), image, siteDiskSize)
}

func createOverlay(base, overlay string) string {
	return fmt.Sprintf("qemu-img create -q -f qcow2 -F %s -b %s %s", imageFormat(base), base, overlay)
}

// sh logs and runs a script on the guest's host. $VM is the guest's name.
func (g *siteGuest) sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	script := strings.ReplaceAll(fmt.Sprintf(format, args...), "$VM", g.name)
	t.Logf("%s# %s", g.on.Name, script)
	return run(t, g.on, "sh", "-ec", script)
}
