package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestMoveDiskTargets offers a disk move the devices of others, and shares without room.
func TestMoveDiskTargets(t *testing.T) {
	prereq.Long(t)
	p := newMovingPair(t)
	spare, move := lunPath("spare"), "clusvcadm --move-disk web --to "
	erase := "blkdiscard -f --zeroout " + spare
	p.step(t, "devices of others", func(t *testing.T) {
		shell(t, p.host2, "sed '"+asCopy+withoutUUID+onSpare+"' /root/web.xml | virsh define /dev/stdin")
		wantFailure(t, p.host1, move+spare, "is a disk of the VM copy")
		wantFailure(t, p.host1, "ccs --setwitness "+spare, "is a disk of the VM copy")
		// The advice to erase the device must not hide its user on the other host.
		shell(t, p.host1, "mkfs.ext4 -q "+spare)
		for _, command := range []string{move + spare, "ccs --setwitness " + spare} {
			wantFailure(t, p.host1, command, "is a disk of the VM copy")
		}
		image := sharePath(p.share.name) + "/db.img"
		shell(t, p.host2, "virsh attach-disk copy "+image+" vdb --config")
		wantFailure(t, p.host1, move+image, "is a disk of the VM copy")
		wantFailure(t, p.host2, "virsh undefine copy && mount "+spare+" /mnt && "+move+spare, "is mounted")
		wantFailure(t, p.host2, "umount /mnt && "+erase+" && head -c 64k /dev/urandom >"+spare+" && "+move+spare, "possibly encrypted")
		wantFailure(t, p.host1, erase+" && echo y | mkqdisk -l other -c "+spare+" && "+move+spare, "a quorum disk")
		shell(t, p.host1, erase+" && ccs --setwitness "+spare)
		p.awaitWhole(t)
		assignName(t, p.host1, "spare")
		wantFailure(t, p.host1, move+friendlyName, "the cluster's witness")
		shell(t, p.host1, defineOn("db", friendlyName)+" && clusvcadm --sync vm:db")
		wantFailure(t, p.host1, "cmand record restore --moved-disks vm:db current", "the cluster's witness")
		assignName(t, p.host1, "db")
		shell(t, p.host1, "cmand record restore --moved-disks vm:db current")
		shell(t, p.host1, "ccs --setwitness none")
		awaitScript(t, p.host2, "! clustat | grep 'Quorum Disk'")
		shell(t, p.host1, erase)
	})
	p.step(t, "two local devices without an identity", func(t *testing.T) {
		for _, h := range p.Hosts {
			attachDevice(t, lunPath("own"), h)
		}
		wantFailure(t, p.host1, move+lunPath("own"), "is another device than on")
		shell(t, p.host1, "cmp -n 1M /dev/zero "+lunPath("own"))
	})
	p.step(t, "a peer that cannot store", func(t *testing.T) {
		const records = "/var/lib/cmand/records"
		out := inBackground(t, p.host2, "mount --bind -o ro "+records+" "+records+" && "+move+spare)() // it waits two minutes for a repair
		if out.Exit == 0 || !strings.Contains(out.Stderr, "cannot be stored on host2") || !strings.Contains(out.Stderr, "keeps its old image") {
			t.Fatalf("the move ends with %+v", out)
		}
		p.wantOnlyOn(t, "web", p.host1, 1)
		run(t, p.host2, "umount", records)
	})
	p.step(t, "a larger device", func(t *testing.T) {
		wantOutput(t, p.host1, move+spare, "grows to that size")
		shell(t, p.host1, "clusvcadm -r vm:web")
		shell(t, p.host2, "virsh blockresize web hda 16M && clustat --history | grep grow-disk && ! virsh dumpxml --inactive web | grep slice")
	})
	p.step(t, "a small share", func(t *testing.T) {
		data := SharedDir + "/" + p.target.name + "/data"
		attachDevice(t, lunPath("small"), p.Hosts...)
		run(t, p.host1, "mkfs.ext4", "-m0", "-N64", "-O^has_journal", lunPath("small"))
		for _, h := range p.Hosts { // they share a kernel
			run(t, h, "mount", lunPath("small"), data)
		}
		// The disk of 16 MiB still fits, however much of it has been copied, but the reserve does not.
		surplus := strings.TrimSpace(run(t, p.host1, "sh", "-c", "echo $(($(stat -f -c '%a * %S' "+data+") - (17 << 20)))"))
		fill := func() { run(t, p.host1, "fallocate", "-l", surplus, data+"/other") }
		fill()
		wantFailure(t, p.host1, p.nextMove("--dry-run"), "not enough free space")
		run(t, p.host1, "rm", data+"/other")
		copying := inBackground(t, p.host1, p.nextMove("--bandwidth 1"))
		awaitScript(t, p.host2, "virsh blockjob web hda 2>&1 | grep Copy")
		if fill(); !strings.Contains(copying().Stderr, "must stay free") {
			t.Fatalf("the move: %+v", copying())
		}
	})
	p.step(t, "snapshots of qemu-img", func(t *testing.T) {
		image := sharePath(p.share.name) + "/snapshots.qcow2"
		shell(t, p.host2, fmt.Sprintf("qemu-img create -f qcow2 %s 1M && qemu-img snapshot -c old %[1]s && virsh attach-disk web %[1]s vdb --subdriver qcow2", image))
		wantFailure(t, p.host1, move+p.image(99)+" --disk vdb", "would lack the snapshots")
	})
}

// attachDevice gives hosts one blank device of 32 MiB. A loop device with an offset has no identity.
func attachDevice(t *testing.T, path string, hosts ...*Host) {
	file := rackDir + "/" + filepath.Base(path) + hosts[0].Name
	allSucceed(t, os.WriteFile(file, nil, 0o600), os.Truncate(file, 33<<20))
	out, err := exec.Command("losetup", "--show", "--offset", "1M", "-f", file).Output()
	must(t, err)
	own := attached{device: strings.TrimSpace(string(out))}
	t.Cleanup(func() { must(t, exec.Command("losetup", "-d", own.device).Run()) })
	number, err := own.number()
	for _, h := range hosts {
		allSucceed(t, err, syscall.Mknod(h.Path(path), syscall.S_IFBLK|0o660, int(number)))
	}
}
