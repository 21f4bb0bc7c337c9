package lab

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// scratchLUN is a LUN that a test can take away from the hosts.
type scratchLUN struct {
	file    string
	devices []attached // by host
}

// newScratchLUN gives each host its own device for a copy of a volume.
func newScratchLUN(t *testing.T, p *toolPair, name string, of *Volume) *scratchLUN {
	l := &scratchLUN{file: volumeFile(name)}
	must(t, exec.Command("cp", of.file, l.file).Run())
	t.Cleanup(func() { l.remove(t) })
	for _, h := range p.Hosts {
		out, err := exec.Command("losetup", "--show", "-f", l.file).Output()
		must(t, err)
		own := attached{device: strings.TrimSpace(string(out))}
		l.devices = append(l.devices, own)
		number, err := own.number()
		allSucceed(t, err, syscall.Mknod(h.Path(lunPath(name)), syscall.S_IFBLK|0o660, int(number)))
	}
	return l
}

func (l *scratchLUN) remove(t *testing.T) {
	for _, own := range l.devices {
		must(t, exec.Command("losetup", "-d", own.device).Run())
	}
	l.devices = nil
}

// TestReplacedVolume creates the volume of a disabled VM again under its name, as a nightly job would.
func TestReplacedVolume(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	first, second := newScratchLUN(t, p, "first", p.luns["web"]), newScratchLUN(t, p, "second", p.luns["web"])
	assign := func(lun1, lun2 string) { assignName(t, p.host1, lun1); assignName(t, p.host2, lun2) }
	refused := func() {
		t.Helper()
		wantFailure(t, p.host1, "clusvcadm --dry-run -e vm:web")
		wantFailure(t, p.host1, typed("clusvcadm -e vm:web"), "mpathc is another device")
		shell(t, p.host1, "clusvcadm -d vm:web")
	}
	assign("first", "first")
	shell(t, p.host1, defineOn("web", friendlyName))
	p.form(t)
	shell(t, p.host1, "clusvcadm -e vm:web && clusvcadm --sync vm:web")
	awaitProgress(t, first.file)
	shell(t, p.host1, "clusvcadm -d vm:web")

	assign("second", "second") // the hosts still have the old device, as after a renumbering
	refused()
	first.remove(t)
	assign("second", "spare")
	refused()
	assign("db", "db") // the disk of another VM
	wantFailure(t, p.host1, "clusvcadm -e vm:web")
	shell(t, p.host1, "clusvcadm -d vm:web")

	assign("second", "second")
	shell(t, p.host1, "virsh desc web --config edited && clusvcadm --dry-run -e vm:web && clusvcadm -e vm:web -m "+p.host2.ClusterName())
	awaitProgress(t, second.file)
	wantOutput(t, p.host2, "virsh desc web; clustat --history vm:web", "edited", "replace-disk", "second.img")
	shell(t, p.host2, "clusvcadm -M vm:web -m "+p.host1.ClusterName()+" && clusvcadm -d vm:web")
}

// TestReplacedServiceVolume is TestReplacedVolume for a <service>.
func TestReplacedServiceVolume(t *testing.T) {
	prereq.Long(t)
	// The former LUN needs a name of its own, because a lab sees the loop devices of all labs on the machine.
	hosts := newToolPair(t, 2)
	former := newScratchLUN(t, hosts, "former", hosts.luns["spare"])
	p := servicePairOn(t, hosts, "former", "", "")
	shell(t, p.host1, "clusvcadm --dry-run -r app && clusvcadm -d app")
	newScratchLUN(t, p.toolPair, "clone", &Volume{file: former.file})
	for _, h := range p.Hosts {
		assignName(t, h, "clone")
	}
	assignName(t, p.host2, "former")
	wantFailure(t, p.host1, typed("clusvcadm -e app -m "+p.host1.ClusterName()+" && clusvcadm -r app"), "mpathc is another device")
	shell(t, p.host1, "clusvcadm -d app")
	assignName(t, p.host2, "clone") // the former LUN stays
	shell(t, p.host1, "clusvcadm --dry-run -e app && clusvcadm -e app && clusvcadm -r app")
	p.awaitApp(t, p.host2)
	wantOutput(t, p.host2, "clustat --history app; clusvcadm -d app", "replace-disk", "clone.img")
}
