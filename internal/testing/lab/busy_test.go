package lab

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// holdUntilReleased holds a guest until the returned function is called.
func holdUntilReleased(t *testing.T, h *Host, name string) (release func()) {
	t.Helper()
	held := inBackground(t, h, "mkfifo /root/release; clusvcadm --hold vm:"+name+" -- sh -c 'cat /root/release; rm /root/release; exit 7'")
	awaitStatus(t, h, "it is held by root@")
	return func() {
		t.Helper()
		if shell(t, h, "echo done >/root/release"); held().Exit != 7 || held().Stdout != "done\n" {
			t.Fatalf("the hold has ended with %+v; want the output and exit status of its command", held())
		}
	}
}

// holdDelaysDrain needs web on host1, and leaves it on host2.
func (p *toolPair) holdDelaysDrain(t *testing.T) {
	if status := wantFailure(t, p.host2, "clusvcadm --hold vm:web -- true", "it runs on "+p.host1.ClusterName()); status != 253 {
		t.Errorf("a hold on the other node exits with %d; want 253", status)
	}
	release := holdUntilReleased(t, p.host1, "web")
	wantFailure(t, p.host2, "clusvcadm -M vm:web -m "+p.host2.ClusterName(), "running on original owner")
	drain := inBackground(t, p.host2, "clusvcadm --drain "+p.host1.ClusterName())
	awaitStatus(t, p.host2, "the VM is busy: it is held by")
	p.wantOnlyOn(t, "web", p.host1, 1)
	if release(); drain().Exit != 0 || !strings.Contains(drain().Stdout, "Waiting for vm:web") {
		t.Fatalf("the drain: %+v", drain())
	}
	p.wantOnlyOn(t, "web", p.host2, 1)
}

// beginBackup begins a libvirt job that lasts until virsh domjobabort.
func beginBackup(t *testing.T, h *Host) {
	shell(t, h, `echo "<domainbackup mode='pull'><server transport='unix' socket='/var/tmp/backup.sock'/><disks><disk name='hda' type='file'>`+
		`<scratch file='/var/tmp/scratch'/></disk></disks></domainbackup>" | virsh backup-begin web /dev/stdin`)
}

// TestBusyVM makes planned moves while a guest has a hold or a libvirt job. Only its last step may restart the guest.
func TestBusyVM(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	p.form(t)
	run(t, p.host1, "clusvcadm", "-e", "vm:web")
	p.step(t, "hold", p.holdDelaysDrain)
	p.step(t, "hold across a restart", func(t *testing.T) {
		release := holdUntilReleased(t, p.host2, "web")
		run(t, p.host2, "clusvcadm", "--hold", "web", "--", "true") // the end of a second hold leaves the first
		run(t, p.host1, "clusvcadm", "--undrain", p.host1.ClusterName())
		p.killCmand(t, p.host2)
		p.awaitWhole(t)
		wantFailure(t, p.host1, "clusvcadm -r vm:web", "running on original owner")
		p.wantOnlyOn(t, "web", p.host2, 1)
		release()
		p.wantOnlyOn(t, "web", p.host1, 1)
	})
	p.step(t, "time limit", func(t *testing.T) {
		run(t, p.host1, "clusvcadm", "--hold", "web", "--hold-timeout", "1", "--", "clusvcadm", "--drain", p.host1.ClusterName())
		wantOutput(t, p.host1, "clustat --history; clusvcadm --undrain "+p.host1.ClusterName(), "reached its time limit")
	})
	p.step(t, "the manual's script", p.backUpDuringDrain)
	p.step(t, "drain", func(t *testing.T) {
		beginBackup(t, p.host1)
		wantOutput(t, p.host2, "clusvcadm --dry-run --reboot "+p.host1.ClusterName(), "a backup is running")
		drain := inBackground(t, p.host2, "clusvcadm --drain "+p.host1.ClusterName())
		awaitStatus(t, p.host2, "the VM is busy: a backup is running")
		run(t, p.host1, "virsh", "domjobabort", "web")
		must(t, drain().Err())
		run(t, p.host1, "clusvcadm", "--undrain", p.host1.ClusterName())
	})
	p.step(t, "shutdown", p.shutDownDuringBackup)
	p.step(t, "failover", func(t *testing.T) {
		holdUntilReleased(t, p.host1, "web")
		must(t, p.host1.PowerOff())
		p.wantOnlyOn(t, "web", p.host2, 2)
		shell(t, p.host2, `! clustat --json | grep '"busy"'`)
	})
}

func (p *toolPair) backUpDuringDrain(t *testing.T) {
	overlay, node := sharePath(p.share.name)+"/web.overlay", p.host1.ClusterName()
	run(t, p.host1, "clusvcadm", "--hold", "vm:web", "--", "sh", "-ec", `
virsh snapshot-create-as web --disk-only --atomic --no-metadata --diskspec hda,file=`+overlay+`
clusvcadm --sync vm:web
clusvcadm --drain `+node+` >/dev/null 2>&1 &
until clustat --json | grep -q pending_move; do sleep 0.1; done
sleep 1 # the guest writes to the overlay
virsh blockcommit web hda --active --pivot --wait
clusvcadm --sync vm:web
rm `+overlay)
	p.wantOnlyOn(t, "web", p.host2, 1)
	// The share has logged only the writes to the overlay, which are no complete history.
	for _, a := range p.guests[0].arrivals(t) {
		if a.host != p.host1.Name || a.boot != 1 {
			t.Errorf("the overlay has the write %+v; want only those of the held guest", a)
		}
	}
	must(t, os.Truncate(p.share.dir+"/writes", 0))
	run(t, p.host1, "clusvcadm", "--undrain", node)
}

func (p *toolPair) shutDownDuringBackup(t *testing.T) {
	for _, ends := range []bool{true, false} {
		if !ends {
			shell(t, p.host1, "ccs --change rm busy_timeout=3")
		}
		beginBackup(t, p.host1)
		shutDown(t, p.host1)
		if awaitStatus(t, p.host2, "the VM is busy: a backup is running"); ends {
			p.wantOnlyOn(t, "web", p.host1, 1)
			run(t, p.host1, "virsh", "domjobabort", "web")
		}
		p.wantOnlyOn(t, "web", p.host2, 1)
		awaitScript(t, p.host1, "! pidof cmand")
		p.bringUp(t, p.host1)
		p.awaitWhole(t)
		p.wantOnlyOn(t, "web", p.host1, 1)
	}
}
