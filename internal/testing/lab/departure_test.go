package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// The tests in this file start guests that cannot have all that their last run or their definition has.

func displayAt(attributes string) string {
	return "<graphics type='vnc' " + attributes + "/><video><model type='vga' vram='1024'/></video>"
}

// TestFixedDisplay has guests whose port or address the other host cannot offer.
func TestFixedDisplay(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	taker := p.add(t, writer{name: "taker", devices: displayAt("port='-1'")})
	fixed := p.add(t, writer{name: "fixed", devices: displayAt("port='5900'")})
	bound := p.add(t, writer{name: "bound", devices: displayAt("port='5907' listen='" + p.host1.Address(Public) + "'")})
	p.form(t)
	p.place(t, p.host2, taker)
	p.place(t, p.host1, fixed, bound)
	wantDisplays := func(h *Host, fixed, bound string) {
		t.Helper()
		wantOutput(t, h, "virsh vncdisplay fixed; virsh vncdisplay bound", fixed+"\n", bound)
	}

	p.place(t, p.host2, fixed, bound)
	wantDisplays(p.host2, "127.0.0.1:1", "127.0.0.1:2")
	for _, name := range []string{"fixed", "bound"} {
		shell(t, p.host1, "clusvcadm -r vm:"+name)
	}
	wantDisplays(p.host1, "127.0.0.1:0", p.host1.Address(Public)+":7")
	awaitScript(t, p.host2, "clustat --check")

	must(t, p.host1.PowerOff())
	p.awaitGuests(t, p.host2, fixed, bound)
	wantOutput(t, p.host2, "clustat --history; virsh dumpxml --inactive fixed", "the port of its display was taken", "lacks the address of its display", "port='5900'")
}

// TestHotPluggedDiskOfALostHost has a backup disk of the guest's host, and one on a share that the other host has not mounted.
func TestHotPluggedDiskOfALostHost(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	local, twin, late, server := p.add(t, writer{name: "local"}), p.add(t, writer{name: "twin"}), p.add(t, writer{name: "late"}), newShare(t, "backup")
	server.mount(t, p.host1)
	p.form(t)
	p.place(t, p.host1, p.guests...)
	shell(t, p.host2, "truncate -s 1M /var/tmp/twin.img")
	for name, image := range map[string]string{"local": "/var/tmp/local.img", "twin": "/var/tmp/twin.img", "late": "/srv/backup/late.img"} {
		shell(t, p.host1, fmt.Sprintf("truncate -s 1M %s && virsh attach-disk %s %[1]s vdb && clusvcadm --sync vm:%[2]s", image, name))
	}
	awaitScript(t, p.host2, "clustat --check | grep 'vm:local will restart without a disk'")
	wantFailure(t, p.host1, "clusvcadm -M vm:local -m "+p.host2.ClusterName())

	must(t, p.host1.PowerOff())
	p.awaitGuests(t, p.host2, local, twin)
	for _, name := range []string{"local", "twin"} {
		awaitStatus(t, p.host2, "started without the hot-plugged disk /var/tmp/"+name+".img")
		shell(t, p.host2, "! virsh domblklist "+name+" | grep vdb")
	}
	awaitStatus(t, p.host2, "/srv/backup/late.img")
	if n := len(p.host2.Processes(QEMU("late"))); n > 0 {
		t.Fatal("a guest runs without the disk on its share")
	}
	server.mount(t, p.host2)
	p.awaitGuests(t, p.host2, late)
	wantOutput(t, p.host2, "virsh domblklist late", "/srv/backup/late.img")

	p.bringUp(t, p.host1)
	p.awaitWhole(t)
	p.place(t, p.host1, local)
	p.killCmand(t, p.host1)
	awaitStatus(t, p.host1, "started without the hot-plugged disk /var/tmp/local.img")
	shell(t, p.host1, "virsh attach-disk local /var/tmp/local.img vdb")
	shell(t, p.host2, "virsh metadata twin urn:fangnetz:left-out --live --remove")
	awaitScript(t, p.host2, "! clustat --json | grep 'started without'")
}

// TestUnpluggedDisk restarts a guest that has lost five defined disks. Only one of them is still there and unused.
func TestUnpluggedDisk(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	image := func(name string) string { return sharePath("pair") + "/" + name + ".raw" }
	disks := "<controller type='scsi' model='virtio-scsi'/>" // the guest need not agree to the removal of such a disk
	for i, name := range []string{"free", "deleted", "given", "written", "lent"} {
		shell(t, p.host1, "truncate -s 1M "+image(name))
		disks += fmt.Sprintf("<disk type='file'><source file='%s'/><target dev='sd%c' bus='scsi'/></disk>", image(name), 'b'+i)
	}
	web, other := p.add(t, writer{name: "web", devices: disks}), p.add(t, writer{name: "other"})
	p.form(t)
	p.place(t, p.host1, web)
	p.place(t, p.host2, other)
	shell(t, p.host1, "set -e; for d in b c d e f; do virsh detach-disk web sd$d --live; done; clusvcadm --sync vm:web; rm "+image("deleted"))
	shell(t, p.host2, "virsh attach-disk other "+image("given")+" vdb && clusvcadm --sync vm:other; exec 3<>"+image("written")+"; sleep 600 >/dev/null 2>&1 &")
	shell(t, p.host1, "sed 's,<name>other,<name>stranger,; s,other.img,lent.raw,' /root/other.xml | virsh define /dev/stdin")

	shell(t, p.host1, "clusvcadm -R vm:web")
	p.awaitGuests(t, p.host1, web)
	if got := run(t, p.host1, "sh", "-c", "virsh domblklist web | grep -o '[a-z]*[.]raw'"); strings.TrimSpace(got) != "free.raw" {
		t.Errorf("the guest has the disks %q; want free.raw", got)
	}
	wantOutput(t, p.host1, "clustat --history vm:web", "disk sdc stays detached")
}

// TestImageWithoutDirectIO moves the image of a guest to a file system that refuses the cache mode that cmand has given it.
func TestImageWithoutDirectIO(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	shell(t, p.host1, "mkdir /ram && mount -t ramfs ramfs /ram && truncate -s 1M /ram/ram.raw /srv/pair/even.raw && truncate -s 1049088 /srv/pair/odd.raw")
	disk := func(target, image, driver string) string {
		return fmt.Sprintf("<disk type='file'><driver type='raw' %s/><source file='%s'/><target dev='%s'/></disk>", driver, image, target)
	}
	web := p.add(t, writer{name: "web", devices: disk("vdb", "/srv/pair/even.raw", "") + disk("vdc", "/srv/pair/odd.raw", "") + disk("vdd", "/ram/ram.raw", "cache='none'")})
	p.form(t)
	since := time.Now()
	shell(t, p.host1, "clusvcadm -e vm:web -m "+p.host1.ClusterName())
	web.awaitWrite(t, vmDeadline, since, p.host1)
	if got := run(t, p.host1, "sh", "-c", "virsh dumpxml web | grep -A1 \"cache='none'\" | grep -o '[a-z]*[.]raw'"); got != "even.raw\n" {
		t.Errorf("the disks %q bypass the cache; want even.raw", got)
	}
}
