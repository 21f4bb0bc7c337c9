package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

func installBackupScript(t testing.TB, h *Host) {
	script, err := os.ReadFile("../../../contrib/backup/vm-backup")
	allSucceed(t, err, h.WriteFile("/root/vm-backup", string(script), 0o755))
}

// backupSite is a pair with a backup server. The guest web runs on host1, and has the LUN spare as its disk vdb.
type backupSite struct {
	*toolPair
	server *share
}

const (
	backupOfWeb = "clusvcadm --hold vm:web -- /root/vm-backup web /srv/backup/web"
	// hangingVirsh makes the server hang as soon as the job has begun.
	hangingVirsh = "#!/bin/sh\n/usr/bin/virsh \"$@\" || exit\n[ $1 != backup-begin ] || { printf hang >" + SharedDir + "/backup/host1; touch /root/hangs; }\n"
)

// beginHung starts a backup, and returns when its server hangs.
func (p backupSite) beginHung(t *testing.T) (result func() Output) {
	shell(t, p.host1, "rm -f /root/hangs")
	result = inBackground(t, p.host1, "echo $$ >/root/pid; PATH=/root/hanging:$PATH exec "+backupOfWeb)
	t.Cleanup(func() { p.server.set(t, storageOK, p.host1) })
	awaitScript(t, p.host1, "test -e /root/hangs")
	return result
}

// overwrite writes to vdb through the guest's device. The range is in MiB.
func (p backupSite) overwrite(t *testing.T, offset, length int) {
	t.Helper()
	write := fmt.Sprintf(`qemu-io -d /machine/peripheral/virtio-disk1/virtio-backend "write -P 7 %dM %dM"`, offset, length)
	run(t, p.host1, "timeout", "20", "virsh", "qemu-monitor-command", "--hmp", "web", write)
}

// longestGap returns the longest time between two writes of the guest until `during` returns.
func (p backupSite) longestGap(t *testing.T, during func()) (longest time.Duration) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		during()
	}()
	count, since := uint32(0), time.Now()
	for {
		longest = max(longest, time.Since(since))
		if now := sectorIn(t, p.luns["web"].file).Count; now != count {
			count, since = now, time.Now()
		}
		select {
		case <-done:
			return longest
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (p backupSite) awaitJobEnd(t *testing.T) {
	t.Helper()
	awaitScript(t, p.host1, "! virsh backup-dumpxml web && ! ls /var/tmp/*.vdb")
	p.wantOnlyOn(t, "web", p.host1, 1)
}

// TestBackupServerFaults requires that a hung or full backup server affects only the backup.
func TestBackupServerFaults(t *testing.T) {
	prereq.Long(t)
	p := backupSite{newToolPair(t, 2), newShare(t, "backup")}
	p.server.mount(t, p.host1)
	installBackupScript(t, p.host1)
	allSucceed(t, p.host1.WriteFile("/root/hanging/virsh", hangingVirsh, 0o755), os.Truncate(p.luns["spare"].file, 400<<20))
	for _, h := range p.Hosts {
		run(t, h, "losetup", "-c", lunPath("spare"))
	}
	shell(t, p.host1, "mount -t tmpfs -o size=400m none /var/tmp && head -c 400M /dev/urandom | tee /root/data >"+lunPath("spare")+
		" && virsh attach-disk --config --cache none web "+lunPath("spare")+" vdb")
	p.form(t)
	run(t, p.host1, "clusvcadm", "-e", "vm:web")
	p.wantOnlyOn(t, "web", p.host1, 1)
	p.step(t, "a hang of three minutes", p.longHang)
	p.step(t, "the scratch space runs low", func(t *testing.T) {
		result := p.beginHung(t)
		for offset := 0; offset < 400; offset += 10 {
			p.overwrite(t, offset, 10)
			time.Sleep(100 * time.Millisecond)
		}
		p.awaitJobEnd(t)
		shell(t, p.host1, `head -c 400M /dev/zero | tr '\0' '\7' | cmp - `+lunPath("spare"))
		p.server.set(t, storageOK, p.host1)
		if out := result(); out.Exit == 0 || !strings.Contains(out.Stderr, "/var/tmp has less than 256 MiB free") {
			t.Fatalf("the backup: %+v", out)
		}
	})
	p.step(t, "a busy guest beside a healthy server", p.retryOnServer)
	for _, signal := range []string{"TERM", "KILL"} {
		p.step(t, "SIG"+signal+" during a hang", func(t *testing.T) {
			result := p.beginHung(t)
			p.server.set(t, storageStuck, p.host1)
			shell(t, p.host1, "sleep 1; kill -"+signal+" $(cat /root/pid)")
			p.awaitJobEnd(t)
			p.server.set(t, storageOK, p.host1)
			if result().Exit == 0 {
				t.Fatal("the interrupted backup succeeded")
			}
		})
	}
	p.step(t, "a full server", func(t *testing.T) {
		result := p.beginHung(t)
		p.server.set(t, storageFull, p.host1)
		if out := result(); out.Exit == 0 || !strings.Contains(out.Stderr, "No space left") {
			t.Fatalf("the backup: %+v", out)
		}
		p.awaitJobEnd(t)
	})
	p.step(t, "the next backup", func(t *testing.T) {
		wantFailure(t, p.host1, "mount -t tmpfs -o size=4m none /mnt; VM_BACKUP_SCRATCH=/mnt "+backupOfWeb, "/mnt has only 4 MiB free")
		shell(t, p.host1, "touch /var/tmp/vm-backup.$(virsh domuuid web).old") // as after a power cut
		shell(t, p.host1, backupOfWeb+` && [ -z "$(ls /var/tmp)" ] && qemu-img compare /srv/backup/web/current/vdb.qcow2 -U `+lunPath("spare"))
	})
}

// waitingCopy stands in for qemu-img. It lets the guest write before the copy begins.
const waitingCopy = "#!/bin/sh\n[ $1 != rebase ] || { touch /root/copies; until [ -e /root/written ]; do sleep 0.1; done; }\nexec /usr/bin/qemu-img \"$@\"\n"

func (p backupSite) retryOnServer(t *testing.T) {
	must(t, p.host1.WriteFile("/root/waiting/qemu-img", waitingCopy, 0o755))
	backUp := func(environment string, hang time.Duration) Output {
		shell(t, p.host1, "rm -f /root/copies /root/written")
		result := inBackground(t, p.host1, environment+" PATH=/root/waiting:$PATH "+backupOfWeb)
		awaitScript(t, p.host1, "test -e /root/copies")
		if hang > 0 {
			p.server.set(t, storageHung, p.host1)
			time.Sleep(hang)
			p.server.set(t, storageOK, p.host1)
		}
		for offset := 0; offset < 200; offset += 10 {
			p.overwrite(t, offset, 10)
			time.Sleep(100 * time.Millisecond)
		}
		shell(t, p.host1, "sleep 3; touch /root/written")
		return result()
	}
	if out := backUp("", 0); out.Exit != 0 || !strings.Contains(out.Stderr, "the writes of web now wait for that server") {
		t.Fatalf("the backup: %+v", out)
	}
	shell(t, p.host1, "qemu-img compare /srv/backup/web/current/vdb.qcow2 -U "+lunPath("spare")+" && ! ls -A /var/tmp /srv/backup/web | grep 'vm-backup\\|probe'")
	for why, out := range map[string]Output{"an explicit directory": backUp("VM_BACKUP_SCRATCH=/var/tmp", 0), "an earlier hang": backUp("", 8*time.Second)} {
		if out.Exit == 0 || strings.Contains(out.Stderr, "trying again") {
			t.Errorf("with %s: %+v", why, out)
		}
	}
	p.awaitJobEnd(t)
}

func (p backupSite) longHang(t *testing.T) {
	result := inBackground(t, p.host1, backupOfWeb)
	ordinary := p.longestGap(t, func() { result() })
	must(t, result().Err())

	before := sectorIn(t, p.luns["web"].file).Count
	result = p.beginHung(t)
	after := sectorIn(t, p.luns["web"].file).Count
	p.overwrite(t, 390, 10)
	wantOutput(t, p.host1, "virsh backup-dumpxml web", "socket='/var/lib/libvirt/qemu/domain-") // AppArmor denies /var/tmp
	hung := p.longestGap(t, func() { time.Sleep(3 * time.Minute) })
	t.Logf("the longest time between two writes: %v in an ordinary backup, %v during the hang", ordinary, hung)
	if hung > ordinary+10*time.Second {
		t.Error("the guest has waited for the backup server")
	}
	p.server.set(t, storageOK, p.host1)
	must(t, result().Err())
	p.awaitJobEnd(t)
	shell(t, p.host1, "cd /srv/backup/web/current && qemu-img convert hda.qcow2 /root/hda && qemu-img compare vdb.qcow2 /root/data && ! cmp /root/data "+lunPath("spare"))
	if saved := sectorIn(t, p.host1.Path("/root/hda")).Count; saved < before || saved > after {
		t.Errorf("the backup has write %d; want one from %d to %d", saved, before, after)
	}
}
