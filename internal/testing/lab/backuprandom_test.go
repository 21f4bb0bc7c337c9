package lab

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// changingDisk is a disk of a changingVM.
type changingDisk struct {
	target, format string
	images         []string // the last one is active
	size           int64
}

func (d *changingDisk) image() string { return d.images[len(d.images)-1] }

// changingVM has no system to boot. The test writes through the devices of its disks instead.
type changingVM struct {
	name     string
	disks    []*changingDisk
	on       *Host
	snapshot bool                         // it has the internal snapshot "before"
	backups  map[string]map[string]string // by directory and target, the hash that a backup must have
}

// backupChurn is a pair with the VMs "qcow", whose disks allow snapshots, and "raw".
type backupChurn struct {
	*witnessPair
	*rand.Rand
	qcow, raw *changingVM
	lun       *Volume
	server    *share
	overlays  int
}

// meddlingVirsh changes the disks as soon as the backup has begun, and again while it copies.
const meddlingVirsh = `#!/bin/sh
/usr/bin/virsh "$@" || exit
[ $1 != backup-begin ] || { sh /root/early && { { sh /root/late; touch /root/meddled; } >/dev/null 2>&1 & }; }
`

// newBackupChurn needs a rack of two hosts that are off.
func newBackupChurn(t *testing.T, l *Lab, seed uint64) *backupChurn {
	const size = 6<<20 + 4096 // no multiple of a cluster
	lun, err := l.AddVolume(t.Context(), "lun", size)
	must(t, err)
	p := &backupChurn{witnessPair: witnessPairIn(t, l), Rand: rand.New(rand.NewPCG(seed, 0)), lun: lun, server: newShare(t, "backup")}
	dir := sharePath(p.share.name)
	disk := func(target, format string, images ...string) *changingDisk {
		return &changingDisk{target, format, images, size}
	}
	p.qcow = &changingVM{name: "qcow", disks: []*changingDisk{disk("vda", "qcow2", dir+"/v3.qcow2"), disk("vdb", "qcow2", dir+"/v2.qcow2"), disk("vdc", "qcow2", dir+"/linked.qcow2")}}
	p.raw = &changingVM{name: "raw", disks: []*changingDisk{disk("vda", "raw", dir+"/plain.img"), disk("vdb", "raw", lunPath("lun"))}}
	shell(t, p.host1, fmt.Sprintf(`set -e; cd %s; fill() { head -c 4M /dev/urandom >/root/data; truncate -s %d /root/data; qemu-img convert -f raw "$@"; }
fill -O qcow2 /root/data v3.qcow2; fill -O qcow2 -o compat=0.10 /root/data v2.qcow2; fill /root/data plain.img; fill -n -t none /root/data %s
fill /root/data template.img; qemu-img create -q -f qcow2 -F raw -b $PWD/template.img linked.qcow2`, dir, size, lunPath("lun")))
	for _, vm := range p.vms() {
		devices := ""
		for _, d := range vm.disks {
			source := fmt.Sprintf("type='file'><source file='%s'/>", d.image())
			if d.image() == lunPath("lun") {
				source = fmt.Sprintf("type='block'><source dev='%s'/>", d.image())
			}
			devices += fmt.Sprintf("<disk %s<driver type='%s' cache='none' discard='unmap'/><target dev='%[3]s'/><alias name='ua-%[3]s'/></disk>", source, d.format, d.target)
		}
		run(t, p.host1, "sh", "-c", `echo "$0" | virsh define /dev/stdin`, fmt.Sprintf(`<domain type='qemu'><name>%s</name><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><features><tcg><tb-cache unit='MiB'>4</tb-cache></tcg></features>
<devices><controller type='usb' model='none'/><memballoon model='none'/>%s</devices>%s</domain>`, vm.name, devices, UnalignedRAM(16)))
		p.guests = append(p.guests, writer{name: vm.name})
		vm.on, vm.backups = p.host1, map[string]map[string]string{}
	}
	for _, h := range p.Hosts {
		p.server.mount(t, h)
		installBackupScript(t, h)
		must(t, h.WriteFile("/root/meddling/virsh", meddlingVirsh, 0o755))
	}
	p.form(t)
	for _, vm := range p.vms() {
		run(t, p.host1, "clusvcadm", "-e", "vm:"+vm.name, "-m", p.host1.ClusterName())
	}
	return p
}

func (p *backupChurn) vms() []*changingVM { return []*changingVM{p.qcow, p.raw} }

func (p *backupChurn) anyVM() *changingVM { return p.vms()[p.IntN(2)] }

// scribbles returns a script that writes to, zeroes and discards random ranges of each disk, and flushes it.
func (p *backupChurn) scribbles(vm *changingVM) string {
	var commands []string
	for _, d := range vm.disks {
		request := func(text string) {
			commands = append(commands, fmt.Sprintf(`qemu-monitor-command --hmp %s 'qemu-io -d /machine/peripheral/ua-%s/virtio-backend "%s"'`, vm.name, d.target, text))
		}
		for range 4 {
			length := 512 * (1 + p.Int64N(2<<p.IntN(12)))
			verb := []string{fmt.Sprint("write -P ", 1+p.IntN(255)), "write -P 0", "write -z", "write -z -u", "discard"}[max(0, p.IntN(7)-2)]
			offset := min(512*p.Int64N(d.size/512), d.size-length)
			request(fmt.Sprintf("%s %d %d", verb, offset, length))
		}
		request("flush")
	}
	return "/usr/bin/virsh -q \"$(cat <<'END'\n" + strings.Join(commands, ";") + "\nEND\n)\""
}

// hashOf reads an image without the help of the VM's QEMU.
func hashOf(t *testing.T, h *Host, format, image string) string {
	t.Helper()
	return run(t, h, "sh", "-ec", "qemu-img convert -U -T none -f $0 $1 /root/flat; sha256sum </root/flat", format, image)
}

// backUp changes a VM's disks before and during a backup.
func (p *backupChurn) backUp(t *testing.T, vm *changingVM) (directory string) {
	t.Helper()
	shell(t, vm.on, p.scribbles(vm))
	want := map[string]string{}
	for _, d := range vm.disks {
		want[d.target] = hashOf(t, vm.on, d.format, d.image())
	}
	allSucceed(t, vm.on.WriteFile("/root/early", p.scribbles(vm), 0o644), vm.on.WriteFile("/root/late", p.scribbles(vm), 0o644))
	directory = strings.TrimSpace(run(t, vm.on, "sh", "-ec", `rm -f /root/meddled
PATH=/root/meddling:$PATH clusvcadm --hold vm:$0 -- /root/vm-backup $0 /srv/backup/$0 >&2
until [ -e /root/meddled ]; do sleep 0.1; done; [ -z "$(virsh checkpoint-list $0 --name)" ]; realpath /srv/backup/$0/current`, vm.name))
	vm.backups[directory] = want
	p.verify(t, vm, directory)
	if !slices.ContainsFunc(vm.disks, func(d *changingDisk) bool { return hashOf(t, vm.on, d.format, d.image()) != want[d.target] }) {
		t.Fatal("no write during the backup has reached a disk")
	}
	return directory
}

func (p *backupChurn) verify(t *testing.T, vm *changingVM, directory string) {
	t.Helper()
	for target, want := range vm.backups[directory] {
		if hashOf(t, p.peer(vm.on), "qcow2", directory+"/"+target+".qcow2") != want {
			t.Fatalf("%s/%s.qcow2 differs from the disk at the start of that backup", directory, target)
		}
	}
}

func (p *backupChurn) anyBackup(vm *changingVM) string {
	return slices.Sorted(maps.Keys(vm.backups))[p.IntN(len(vm.backups))]
}

// virsh runs a command for a VM, and waits until the cluster has recorded its result.
func (vm *changingVM) virsh(t *testing.T, command, arguments string) {
	t.Helper()
	shell(t, vm.on, fmt.Sprintf("virsh %s %s %s && clusvcadm --sync vm:%[2]s", command, vm.name, arguments))
}

// dropSnapshot precedes each change that libvirt cannot revert.
func (vm *changingVM) dropSnapshot(t *testing.T) {
	if vm.snapshot {
		vm.virsh(t, "snapshot-delete", "before")
	}
	vm.snapshot = false
}

// growLUN enlarges a volume, and has the hosts rescan it.
func growLUN(t *testing.T, lun *Volume, size int64, hosts []*Host) {
	must(t, os.Truncate(lun.file, size))
	for _, h := range hosts {
		run(t, h, "losetup", "-c", lunPath(lun.Name))
	}
}

func (p *backupChurn) grow(t *testing.T) {
	for _, vm := range p.vms() {
		vm.dropSnapshot(t)
		for _, d := range vm.disks {
			unit := map[string]int64{"qcow2": 512, "raw": 4096}[d.format] // the second is for direct I/O
			d.size += unit * (1 + p.Int64N(2<<20/unit))
			if d.image() == lunPath("lun") {
				growLUN(t, p.lun, d.size, p.Hosts)
			}
			vm.virsh(t, "blockresize", fmt.Sprintf("%s %dB", d.target, d.size))
		}
	}
}

func (p *backupChurn) internalSnapshot(t *testing.T) {
	p.qcow.dropSnapshot(t)
	p.qcow.virsh(t, "snapshot-create-as", "before")
	p.qcow.snapshot = true
}

func (p *backupChurn) revert(t *testing.T) {
	if !p.qcow.snapshot {
		p.internalSnapshot(t)
		p.backUp(t, p.qcow)
	}
	p.qcow.virsh(t, "snapshot-revert", "before")
	awaitService(t, vmDeadline, "vm:qcow", "started "+p.qcow.on.ClusterName(), p.qcow.on)
}

func (p *backupChurn) externalSnapshot(t *testing.T) {
	p.qcow.dropSnapshot(t)
	p.overlays++
	name := fmt.Sprint("overlay", p.overlays)
	p.qcow.virsh(t, "snapshot-create-as", name+" --disk-only --atomic --no-metadata")
	for _, d := range p.qcow.disks {
		stem, _, _ := strings.Cut(d.image(), ".")
		d.images = append(d.images, stem+"."+name)
	}
}

func (p *backupChurn) merge(t *testing.T) {
	if len(p.qcow.disks[0].images) == 1 {
		p.externalSnapshot(t)
		p.backUp(t, p.qcow)
	}
	p.qcow.dropSnapshot(t)
	for _, d := range p.qcow.disks {
		p.qcow.virsh(t, "blockcommit", d.target+" --active --shallow --pivot")
		run(t, p.qcow.on, "rm", d.image())
		d.images = d.images[:len(d.images)-1]
	}
}

func (p *backupChurn) migrate(t *testing.T) {
	for _, vm := range p.vms() {
		vm.on = p.peer(vm.on)
		run(t, vm.on, "clusvcadm", "-M", "vm:"+vm.name, "-m", vm.on.ClusterName())
	}
}

func (p *backupChurn) failOver(t *testing.T) {
	lost := p.qcow.on
	must(t, lost.PowerOff())
	for _, vm := range p.vms() {
		vm.on = p.peer(lost)
		awaitService(t, witnessDeadline, "vm:"+vm.name, "started "+vm.on.ClusterName(), vm.on)
	}
	p.bringUp(t, lost)
	p.server.mount(t, lost)
	p.awaitWhole(t)
}

// restore writes a backup to the VM's disks with the command of the manual. A disk that has grown keeps its size.
func (p *backupChurn) restore(t *testing.T) {
	command := "qemu-img convert -n -t none -O"
	if !strings.Contains(manualSection(t, "backup.md", "Restore a guest"), command) {
		t.Fatalf("the manual no longer has %q", command)
	}
	for _, vm := range p.vms() {
		directory := p.anyBackup(vm)
		run(t, vm.on, "clusvcadm", "--force-off", "vm:"+vm.name)
		for _, d := range vm.disks {
			saved := directory + "/" + d.target + ".qcow2"
			run(t, vm.on, "sh", "-ec", command+` $0 $1 $2; qemu-img convert $1 /root/saved; qemu-img convert -T none -f $0 $2 /root/flat
cmp -n $(stat -c %s /root/saved) /root/saved /root/flat`, d.format, saved, d.image())
		}
		run(t, vm.on, "clusvcadm", "-e", "vm:"+vm.name, "-m", vm.on.ClusterName())
	}
}

// deleteBackup may hit the newest one, or the one that has made the full copy.
func (p *backupChurn) deleteBackup(t *testing.T) {
	vm := p.anyVM()
	directory := p.anyBackup(vm)
	run(t, vm.on, "rm", "-r", directory)
	delete(vm.backups, directory)
}

// TestBackupRestores changes disks at random, and requires that each backup has their content at its start.
func TestBackupRestores(t *testing.T) {
	l := rack(t, 2, programs(t)...)
	if prereq.InLongTier() {
		newBackupChurn(t, l, faultSeed(t)).play(t, 3)
	} else {
		newBackupChurn(t, l, 1).play(t, 1, "growth", "revert", "migration")
	}
}

func TestBackupRestoresOnDebian13(t *testing.T) {
	prereq.Long(t)
	l := rack(t, 2, programs(t)...)
	for _, h := range l.Hosts {
		becomeDebian13(t, h)
	}
	p := newBackupChurn(t, l, faultSeed(t))
	wantOutput(t, p.host1, "virsh version --daemon; qemu-img --version", "daemon: 11.3.", "QEMU 10.0.", "qemu-img version 10.0.")
	p.play(t, 2)
}

// play makes the named changes, or all, several times in a random order. A backup of each VM follows each change.
func (p *backupChurn) play(t *testing.T, times int, names ...string) {
	changes := map[string]func(*testing.T){
		"growth": p.grow, "internal snapshot": p.internalSnapshot, "revert": p.revert, "external snapshot": p.externalSnapshot, "merge": p.merge,
		"migration": p.migrate, "failover": p.failOver, "restore": p.restore, "deletion": p.deleteBackup,
	}
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(changes))
	}
	names = slices.Repeat(names, times)
	p.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	backUpAll := func(t *testing.T) {
		for _, vm := range p.vms() {
			p.backUp(t, vm)
		}
	}
	backUpAll(t)
	for _, name := range names {
		p.step(t, name, func(t *testing.T) {
			changes[name](t)
			backUpAll(t)
		})
	}
	for _, vm := range p.vms() {
		for directory := range vm.backups {
			p.verify(t, vm, directory)
		}
	}
}
