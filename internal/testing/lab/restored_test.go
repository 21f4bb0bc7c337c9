package lab

import (
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// snapshotPair is a pair of ccs --setup with the VM g1, which runs on host1 from a qcow2 image.
type snapshotPair struct{ *story }

const (
	// systemState is what the cluster and libvirt keep on a system disk.
	systemState  = "/var/lib/cmand /var/lib/corosync /etc/libvirt/qemu /var/lib/libvirt/qemu/snapshot"
	overlayImage = SharedDir + "/g1.overlay"
)

func newSnapshotPair(t *testing.T) snapshotPair {
	p := snapshotPair{&story{Lab: start(t, 2, programs(t)...)}}
	p.host1, p.host2 = p.Hosts[0], p.Hosts[1]
	p.prepareSetup(t)
	must(t, p.host1.WriteFile("/root/g1.xml", `<domain type='qemu'><name>g1</name><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><devices><disk type='file'><driver name='qemu' type='qcow2' cache='none'/>
<source file='`+SharedDir+`/g1.qcow2'/><target dev='hda' bus='ide'/></disk></devices></domain>`, 0o644))
	shell(t, p.host1, "ccs --setup alpha"+withBMCs(p.Hosts...))
	shell(t, p.host1, "qemu-img create -f qcow2 "+SharedDir+"/g1.qcow2 1M; virsh define /root/g1.xml; virsh start g1; ccs --addvm g1 --activate")
	awaitService(t, vmDeadline, "vm:g1", "started "+p.host1.ClusterName(), p.Hosts...)
	run(t, p.host1, "clusvcadm", "--sync", "vm:g1")
	return p
}

// snapshot moves the guest's writes to the overlay, and gives the witness the time that qdisk(5) names.
func (p snapshotPair) snapshot(t *testing.T) {
	shell(t, p.host1, "virsh snapshot-create-as g1 --disk-only --diskspec hda,file="+overlayImage+"; clusvcadm --sync vm:g1; sleep 5")
}

// replaceDisks cuts the power of both hosts, changes their system disks by a script each, and starts cmand.
func (p snapshotPair) replaceDisks(t *testing.T, scripts ...string) {
	cycle := func() {
		allSucceed(t, p.host1.PowerOff(), p.host2.PowerOff())
		must(t, p.PowerOn(t.Context()))
	}
	cycle()
	for i, script := range scripts {
		shell(t, p.Hosts[i], script)
	}
	cycle()
	for _, h := range p.Hosts {
		must(t, h.Start(t.Context(), "cmand"))
	}
}

// waitsForTheOverlay checks that the guest does not start on its backing file, and then follows qdisk(5).
func (p snapshotPair) waitsForTheOverlay(t *testing.T) {
	waits := func() string {
		if len(p.host1.Processes(QEMU("g1")))+len(p.host2.Processes(QEMU("g1"))) > 0 {
			t.Fatal("g1 has started on its backing file")
		}
		out := try(t, p.host1, "clustat", "--check").Stdout
		if regexp.MustCompile(`CRITICAL.*no member has.*cman_tool expected -e 1`).MatchString(out) {
			return ""
		}
		return "clustat --check: " + out
	}
	eventually(t, vmDeadline, "g1 waits", waits)
	for _, h := range p.Hosts {
		run(t, h, "systemctl", "restart", "cmand.service")
	}
	eventually(t, vmDeadline, "g1 waits after a restart", waits)
	definition := strings.Replace(run(t, p.host2, "cmand", "record", "show", "vm:g1", "current"), "g1.qcow2", "g1.overlay", 1)
	must(t, p.host1.WriteFile("/root/new.xml", definition, 0o644))
	run(t, p.host1, "virsh", "define", "/root/new.xml")
	run(t, p.host1, "cman_tool", "expected", "-e", "1")
	wantOutput(t, p.ownerOf(t, "vm:g1"), "virsh domblklist g1", overlayImage)
}

func TestRestoredPairWaits(t *testing.T) {
	p := newSnapshotPair(t)
	for _, h := range p.Hosts {
		awaitScript(t, h, "tar -cPf /root/image.tar --ignore-failed-read "+systemState)
	}
	p.snapshot(t)
	const restore = "rm -rf " + systemState + "; tar -xPf /root/image.tar"
	p.replaceDisks(t, restore, restore)
	p.waitsForTheOverlay(t)
}

// The node that was reinstalled had the only record of the snapshot.
func TestReinstalledPairWaits(t *testing.T) {
	prereq.Long(t)
	p := newSnapshotPair(t)
	stopCmand(t, p.host2)
	p.snapshot(t)
	p.replaceDisks(t, "find "+systemState+" -type f -delete")
	p.waitsForTheOverlay(t)
}

// A pair whose witness is gone, or merely intact, is not taken for a restored one.
func TestPairStartsWithoutItsWitness(t *testing.T) {
	prereq.Long(t)
	p := newSnapshotPair(t)
	p.snapshot(t)
	for _, script := range []string{"true", `rm $(sed -n 's/.*<quorumd device="\([^"]*\)".*/\1/p' ` + confFile + ")"} {
		p.replaceDisks(t, script)
		awaitOutputWithin(t, witnessDeadline, p.host1, "started", "sh", "-c", "clustat -s vm:g1; true")
		wantOutput(t, p.ownerOf(t, "vm:g1"), "virsh domblklist g1", overlayImage)
	}
	wantOutput(t, p.host1, "clustat --history", "without reading the quorum disk")
}
