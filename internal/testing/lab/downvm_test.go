package lab

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// addWriter defines a further guest on host1, before the cluster forms.
func (p *witnessPair) addWriter(t *testing.T, name, devices string) writer {
	w := writer{name: name, share: p.share, devices: devices}
	w.define(t, p.host1)
	p.guests = append(p.guests, w)
	t.Cleanup(func() { w.checkHistory(t) })
	return w
}

// TestEditDownVM fails a host whose VMs need a bridge that the survivors lack.
func TestEditDownVM(t *testing.T) {
	prereq.Long(t)
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) { testEditDownVM(t, nodes) })
	}
}

func testEditDownVM(t *testing.T, nodes int) {
	p := witnessPairIn(t, rack(t, nodes, programs(t)...))
	const nic = "<interface type='bridge'><source bridge='br9'/><model type='virtio'/><rom enabled='no'/></interface>"
	web, off := p.addWriter(t, "web", nic), p.addWriter(t, "off", nic)
	p.addWriter(t, "unused", "")
	for _, h := range p.Hosts {
		run(t, h, "ip", "link", "add", map[bool]string{true: "br9", false: "br0"}[h == p.host1], "up", "type", "bridge")
	}
	p.form(t)
	p.place(t, p.host1, web, off)
	shell(t, p.host1, "clusvcadm -d vm:off && clusvcadm --sync vm:off && clusvcadm --sync vm:unused")
	must(t, p.host1.PowerOff())
	const edit = "EDITOR='sed -i s/br9/br0/' virsh edit "
	awaitOutputWithin(t, witnessDeadline, p.host2, "br9", "sh", "-c", "clustat --check | grep 'vm:web is down'")
	time.Sleep(10 * time.Second) // between two attempts to start it
	edited := time.Now()
	if out := try(t, p.host2, "clustat", "--check").Stdout; !strings.Contains(out, "virsh edit web on "+p.host2.ClusterName()) {
		t.Errorf("the alarm names no node: %s", out)
	}
	shell(t, p.host2, edit+"web")
	web.awaitWrite(t, witnessDeadline, edited, nil)

	last := p.Hosts[nodes-1]
	awaitOutputWithin(t, time.Minute, last, "edited", "sh", "-c", edit+"off")
	run(t, last, "clusvcadm", "-e", "vm:off")
	off.awaitWrite(t, vmDeadline, edited, nil)

	// The old definitions on the returning host change nothing, and an unedited VM is only on that host again.
	p.bringUp(t, p.host1)
	p.awaitWhole(t)
	awaitOutputWithin(t, time.Minute, last, "failed to get domain", "sh", "-c", "virsh dominfo unused; true")
	wantOutput(t, p.host1, "virsh dominfo unused && cmand record show vm:web current", "br0")
}

// TestDeletedCDImage deletes images that are in the drives of running guests.
func TestDeletedCDImage(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t)
	isos := newShare(t, "isos")
	drive := func(s *share, name, policy string) string {
		must(t, os.WriteFile(s.dir+"/data/"+name+".iso", make([]byte, 1<<20), 0o644))
		return fmt.Sprintf("<disk type='file' device='cdrom'><source file='%s/%s.iso' %s/><target dev='hdc' bus='ide'/></disk>", sharePath(s.name), name, policy)
	}
	for _, h := range p.Hosts {
		isos.mount(t, h)
	}
	web, strict := p.addWriter(t, "web", drive(p.share, "web", "")), p.addWriter(t, "strict", drive(p.share, "strict", "startupPolicy='mandatory'"))
	late, second := p.addWriter(t, "late", drive(isos, "late", "")), p.addWriter(t, "second", drive(p.share, "second", ""))
	p.form(t)
	p.place(t, p.host1, p.guests...)
	awaitScript(t, p.host2, "umount "+sharePath(isos.name)) // a readiness check may have the image open
	shell(t, p.host2, "cd "+sharePath(p.share.name)+"; rm web.iso strict.iso")
	if out := try(t, p.host1, "cmand", "doctor").Stdout; !strings.Contains(out, "virsh change-media web hdc --eject") {
		t.Errorf("the doctor names no remedy:\n%s", out)
	}
	if out := try(t, p.host1, "clusvcadm", "--dry-run", "-M", "vm:web", "-m", p.host2.ClusterName()); out.Exit == 0 {
		t.Errorf("the dry run predicts a migration: %s", out.Stdout)
	}
	awaitMatch(t, p.host2, "vm:web will restart with an empty CD drive", "clustat", "--check")
	p.step(t, "a power cut", func(t *testing.T) {
		must(t, p.host1.PowerOff())
		p.awaitGuests(t, p.host2, web, second)
		wantOutput(t, p.host2, "clustat --history", "the CD drive is empty, because no node that can start the VM has "+sharePath(p.share.name)+"/web.iso")
		wantOutput(t, p.host2, "virsh dumpxml --inactive web", "web.iso")
		wantOutput(t, p.host2, "virsh domblklist second", "second.iso")
		time.Sleep(20 * time.Second) // two further attempts
		if running := run(t, p.host2, "virsh", "list", "--name"); strings.Contains(running, "late") || strings.Contains(running, "strict") {
			t.Fatalf("these guests run:\n%s", running)
		}
		isos.mount(t, p.host2)
		shell(t, p.host2, "virsh change-media strict hdc --eject --config")
		p.awaitGuests(t, p.host2, late, strict)
		wantOutput(t, p.host2, "virsh domblklist late", "late.iso")
	})
	p.step(t, "a host shuts down", func(t *testing.T) {
		must(t, p.host1.PowerOn(t.Context()))
		isos.mount(t, p.host1)
		p.bringUp(t, p.host1)
		p.awaitWhole(t)
		awaitMatch(t, p.host2, "^ready", "sh", "-c", "clusvcadm --dry-run -M vm:web -m "+p.host1.ClusterName()+" >/dev/null && echo ready")
		awaitMatch(t, p.host2, "WARNING.*vm:web will restart with an empty CD drive", "clustat", "--check")
		defer p.spared(t, p.host1, web, late)() // an empty drive migrates
		run(t, p.host2, "rm", sharePath(p.share.name)+"/second.iso")
		must(t, p.host2.WriteFile("/root/systemctl", "#!/bin/sh\necho stopping\n", 0o755))
		p.host2.Signal(syscall.SIGTERM, Named("cmand"))
		p.awaitGuests(t, p.host1, second)
	})
}
