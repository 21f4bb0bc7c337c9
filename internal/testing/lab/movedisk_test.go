package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// movingPair is a toolPair whose guest web moves from image to image.
type movingPair struct {
	*toolPair
	target *share
	owner  *Host
	moves  int
}

func newMovingPair(t *testing.T) *movingPair {
	p := &movingPair{toolPair: newToolPair(t, 2), target: newShare(t, "new")}
	for _, h := range p.Hosts {
		p.target.mount(t, h)
	}
	p.form(t)
	p.owner = p.host1
	run(t, p.host1, "clusvcadm", "-e", "vm:web")
	p.wantOnlyOn(t, "web", p.host1, 1)
	t.Cleanup(func() { p.checkWrites(t) })
	return p
}

// checkWrites requires that each boot on the target share has found the last write to any image there.
func (p *movingPair) checkWrites(t *testing.T) {
	var newest arrival
	for _, a := range (writer{name: "web", share: p.target}).arrivals(t) {
		if newest.boot != 0 && a.boot > newest.boot && a.count <= newest.count {
			t.Errorf("the write %+v follows %+v", a, newest)
		}
		if a.count > newest.count {
			newest = a
		}
	}
}

// nextMove returns the command for a move to a new file.
func (p *movingPair) nextMove(options string) string {
	p.moves++
	return "clusvcadm --move-disk vm:web --disk hda --to " + p.image(p.moves) + " " + options
}

func (p *movingPair) image(n int) string {
	return fmt.Sprintf("%s/%d.img", sharePath(p.target.name), n)
}
func (p *movingPair) file(n int) string { return fmt.Sprintf("%s/data/%d.img", p.target.dir, n) }

// moveToShare also makes the disk so large that a copy with --bandwidth 1 takes a while.
func (p *movingPair) moveToShare(t *testing.T) {
	wantOutput(t, p.host2, p.nextMove(""), "The old image "+lunPath("web")+" was not deleted")
	shell(t, p.host1, "virsh blockresize web hda 24M && dd if=/dev/urandom bs=1M seek=1 count=23 conv=notrunc status=none of="+p.image(p.moves))
	awaitProgress(t, p.file(p.moves))
}

// failOver waits until the peer of a failed owner runs the guest, and brings the failed host back.
func (p *movingPair) failOver(t *testing.T) {
	failed := p.owner
	p.owner = p.peer(failed)
	writer{name: "web", share: p.target}.awaitWrite(t, witnessDeadline, time.Now(), p.owner)
	allSucceed(t, failed.PowerOff(), failed.PowerOn(t.Context()))
	p.target.mount(t, failed)
	p.bringUp(t, failed)
	p.awaitWhole(t)
	awaitScript(t, p.owner, "clusvcadm --sync vm:web")
}

// TestMoveDisk moves a writing guest from a LUN to a share, and then tries to bring the LUN back.
func TestMoveDisk(t *testing.T) {
	prereq.Long(t)
	p := newMovingPair(t)
	p.step(t, "refusals", p.refuseTargets)
	p.step(t, "full target", func(t *testing.T) {
		p.target.set(t, storageFull, p.host1)
		wantFailure(t, p.host2, p.nextMove(""), "keeps its old image")
		p.target.set(t, storageOK, p.host1)
		p.wantOnlyOn(t, "web", p.host1, 1)
	})
	p.step(t, "a device that another move fills", func(t *testing.T) {
		shell(t, p.host1, "wipefs -qa "+lunPath("spare")+" && clusvcadm -e vm:db && clusvcadm --sync vm:db && clusvcadm --maintenance on")
		move := inBackground(t, p.host1, "clusvcadm --move-disk db --to "+lunPath("spare"))
		awaitStatus(t, p.host1, `"copied"`) // it does not switch in maintenance mode
		wantFailure(t, p.host1, "clusvcadm --move-disk web --to "+lunPath("spare"), "a disk of vm:db is being moved to the same target")
		shell(t, p.host1, "clusvcadm --maintenance off")
		must(t, move().Err())
		shell(t, p.host1, "clusvcadm -d vm:db")
	})
	p.step(t, "to a share", p.moveToShare)
	p.step(t, "abort", func(t *testing.T) {
		move := inBackground(t, p.host1, p.nextMove("--bandwidth 1"))
		awaitScript(t, p.host1, "virsh blockjob web hda 2>&1 | grep Copy")
		wantFailure(t, p.host2, "clusvcadm --move-disk web --to "+p.image(99), "is being moved")
		wantOutput(t, p.host2, "clusvcadm --abort vm:web && [ ! -e "+p.image(p.moves)+" ]", "still uses "+p.image(p.moves-1))
		if move().Exit != 255 || !strings.Contains(move().Stderr, "aborted by root@") {
			t.Fatalf("the aborted move: %+v", move())
		}
	})
	p.step(t, "a drain waits", func(t *testing.T) {
		move := inBackground(t, p.host1, p.nextMove("--bandwidth 4"))
		awaitStatus(t, p.host2, "is being moved to")
		shell(t, p.host2, fmt.Sprintf("clusvcadm --drain %s && clusvcadm --undrain %[1]s", p.host1.ClusterName()))
		if must(t, move().Err()); awaitProgress(t, p.file(p.moves)).Boot != 1 {
			t.Fatal("the guest was restarted")
		}
	})
	p.step(t, "an old definition", func(t *testing.T) {
		left := sectorIn(t, p.luns["web"].file)
		shell(t, p.host1, "virsh define /root/web.xml && clusvcadm --sync vm:web")
		wantOutput(t, p.host1, "cmand doctor; true", "but the definition names "+lunPath("web"))
		must(t, p.host1.PowerOff())
		p.failOver(t)
		wantFailure(t, p.host2, "clusvcadm -d vm:web && virsh define /root/web.xml && virsh start web", "the VM has left that image")
		wantFailure(t, p.host2, "clusvcadm -e vm:web", "--forget-disks")
		wantOutput(t, p.host2, "clustat --history vm:web", "replace-disk")
		if sectorIn(t, p.luns["web"].file) != left {
			t.Fatal("the guest has written to the image that it had left")
		}
		shell(t, p.host2, "clusvcadm -d vm:web && cmand record restore --forget-disks vm:web current && virsh define /root/web.xml && clusvcadm -e vm:web")
		p.wantOnlyOn(t, "web", p.host2, 2)
	})
}

func (p *movingPair) refuseTargets(t *testing.T) {
	shell(t, p.host1, "mkfs.ext4 -q "+lunPath("spare")+" && echo old >"+p.witness+".img")
	for arguments, cause := range map[string]string{
		"--to " + lunPath("db"): "is a disk of the VM db", "--to " + lunPath("web"): "is a disk of the VM web", "--to " + lunPath("spare"): "contains data (ext4)",
		"--to /dev/mapper/none": "does not exist", "--to /var/tmp/web.img": "mount the same shared storage", "--to " + p.witness + ".img": "already exists",
		"--to " + p.witness:     "is the cluster's witness",
		"--to /nowhere/web.img": "cannot create a file in /nowhere", "--to web.img": "absolute path", "--disk vdz --to " + p.image(1): "--disk: hda",
	} {
		wantFailure(t, p.host2, "clusvcadm --move-disk web --dry-run "+arguments, cause)
		wantFailure(t, p.host2, "clusvcadm --move-disk web "+arguments, cause)
	}
	wantOutput(t, p.host2, p.nextMove("--dry-run")+` && [ -z "$(ls -A /srv/new)" ]`, "Would move disk hda")
}

// pauseAtSwitch begins a move, and returns when the guest waits for a record that no host can store.
// The disks must fail after the test write, so a stopped libvirtd delays the switch.
func (p *movingPair) pauseAtSwitch(t *testing.T) (move func() Output, repair func()) {
	const record = "/var/lib/cmand/records/vm:web/current"
	const protect, release = "mount --bind -o ro " + record + " " + record, "umount -l " + record
	peer := p.peer(p.owner)
	shell(t, peer, protect)
	move = inBackground(t, peer, p.nextMove(""))
	awaitStatus(t, peer, `"copied"`)
	p.owner.Signal(syscall.SIGSTOP, Named("libvirtd"))
	shell(t, peer, release)
	awaitStatus(t, peer, `"switching"`)
	shell(t, peer, protect)
	shell(t, p.owner, protect)
	p.owner.Signal(syscall.SIGCONT, Named("libvirtd"))
	awaitStatus(t, peer, `"storing"`)
	awaitStatus(t, peer, "paused until all members have stored")
	wantFailure(t, peer, "clusvcadm --abort web", "already switching")
	return move, func() {
		for _, h := range p.Hosts {
			if h.On() {
				shell(t, h, release)
			}
		}
	}
}

// TestMoveDiskFaults interrupts a disk move during its copy and during its pause.
func TestMoveDiskFaults(t *testing.T) {
	prereq.Long(t)
	p := newMovingPair(t)
	p.moveToShare(t)
	copying := func(t *testing.T) (move func() Output) {
		move = inBackground(t, p.peer(p.owner), p.nextMove("--bandwidth 3"))
		awaitScript(t, p.owner, "virsh blockjob web hda 2>&1 | grep Copy")
		return move
	}
	p.step(t, "killed cmand", func(t *testing.T) {
		move := copying(t)
		p.killCmand(t, p.owner)
		must(t, move().Err())
		move, repair := p.pauseAtSwitch(t)
		p.killCmand(t, p.owner)
		p.awaitWhole(t)
		if old, now := sectorIn(t, p.file(p.moves-1)), sectorIn(t, p.file(p.moves)); old != now {
			t.Fatalf("before the record is stored, the old image has %+v and the new one %+v", old, now)
		}
		repair()
		if must(t, move().Err()); awaitProgress(t, p.file(p.moves)).Boot != 1 {
			t.Fatal("the guest was restarted")
		}
	})
	p.step(t, "power cut during the copy", func(t *testing.T) {
		move := copying(t)
		must(t, p.owner.PowerOff())
		if p.failOver(t); move().Exit == 0 {
			t.Fatalf("the move: %+v", move())
		}
	})
	p.step(t, "power cut during the pause", func(t *testing.T) {
		_, repair := p.pauseAtSwitch(t)
		must(t, p.owner.PowerOff())
		repair()
		p.failOver(t)
	})
	p.step(t, "isolation before the switch", func(t *testing.T) {
		copying(t)
		setBMCs(t, false, p.Hosts...)
		must(t, p.owner.Cut(t.Context(), Cluster))
		run(t, p.owner, "virsh", "blockjob", "web", "hda", "--bandwidth", "0")
		// The peer cannot confirm that it would store the record, so the guest is neither paused nor switched.
		awaitScript(t, p.owner, "! clustat -Q")
		writer{name: "web", share: p.target}.awaitWrite(t, witnessDeadline, time.Now(), p.owner)
		shell(t, p.owner, "! virsh domblklist web | grep "+p.image(p.moves))
		must(t, p.owner.PowerOff())
		setBMCs(t, true, p.Hosts...)
		writer{name: "web", share: p.target}.awaitWrite(t, witnessDeadline, time.Now(), p.peer(p.owner))
	})
}
