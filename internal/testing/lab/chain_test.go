package lab

import (
	"fmt"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// add is addWriter for any guest. It does not check the history, because a test may discard writes.
func (p *witnessPair) add(t *testing.T, w writer) writer {
	w.share = p.share
	w.define(t, p.host1)
	p.guests = append(p.guests, w)
	return w
}

// asClone puts a guest on an overlay of its image, which becomes its template.
func (w writer) asClone(t *testing.T, h *Host) {
	shell(t, h, fmt.Sprintf(`qemu-img create -q -f qcow2 -F raw -b %s %[1]s.qcow2 && virsh dumpxml %s | sed "s,%[1]s,&.qcow2,; s/type='raw'/type='qcow2'/" | virsh define /dev/stdin`, w.image(), w.name))
}

// TestReplacedTemplate changes the backing files of running guests, and then cuts the power of their host.
func TestReplacedTemplate(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	guests := map[string]writer{}
	for _, name := range []string{"replaced", "overwritten", "copied", "committing", "aborted", "merged", "moved"} {
		guests[name] = p.add(t, writer{name: name, mirrored: true})
		guests[name].asClone(t, p.host1)
	}
	idle := p.add(t, writer{name: "idle", idles: true, mirrored: true, qcow2: true})
	p.form(t)
	p.place(t, p.host1, p.guests[:len(guests)]...)
	shell(t, p.host1, "set -e; cd "+sharePath("pair")+`
cp replaced.img new; echo newer | dd of=new seek=100 conv=notrunc status=none; mv replaced.img old; mv new replaced.img
echo newer | dd of=overwritten.img seek=100 conv=notrunc status=none; `+snapshotTo("overwritten", "overwritten.top")+`
cp copied.img new; mv new copied.img
virsh blockcommit committing hda --active --wait
virsh blockcommit aborted hda --active --wait; virsh blockjob aborted hda --abort
`+commitOverlay("merged")+`; `+snapshotTo("merged", "merged.top")+`
clusvcadm --move-disk vm:moved --disk hda --to $PWD/elsewhere.qcow2; echo gone >moved.img
clusvcadm -e vm:idle; `+snapshotTo("idle", "idle.top")+`; clusvcadm -R vm:idle; sleep 3; `+commitOverlay("idle")+`
[ idle.top -nt idle.img ] || { touch idle.top; virsh suspend idle; virsh resume idle; } # QEMU closes the merged overlay last
for vm in overwritten committing aborted merged moved idle; do clusvcadm --sync vm:$vm; done`)
	const cause = "replaced.img of disk"
	awaitScript(t, p.host2, "cmand doctor | tr -s ' \n' ' ' | grep 'vm:replaced cannot restart.*"+cause+"'")
	for _, request := range []string{"-R", "--dry-run -R", "-r"} {
		wantFailure(t, p.host1, "clusvcadm "+request+" vm:replaced")
	}
	guests["replaced"].continues(t, time.Now(), p.host1)

	must(t, p.host1.PowerOff())
	cut := time.Now()
	for _, w := range append(p.guests[2:len(guests):len(guests)], idle) {
		w.awaitWrite(t, witnessDeadline, cut, p.host2)
	}
	awaitStatus(t, p.host2, "put the former file back")
	awaitStatus(t, p.host2, "overwritten.img of disk")
	wantFailure(t, p.host2, "clusvcadm -d vm:replaced && cmand record show vm:replaced current | virsh create /dev/stdin", cause)
	wantFailure(t, p.host2, "clusvcadm -e vm:replaced")
	if n := len(p.host2.Processes(QEMU("replaced"))); n > 0 {
		t.Fatal("the clone runs on another template")
	}
	shell(t, p.host2, "cd "+sharePath("pair")+" && mv replaced.img new && mv old replaced.img && clusvcadm -e vm:replaced")
	guests["replaced"].awaitWrite(t, vmDeadline, cut, p.host2)

	shell(t, p.host2, "cd "+sharePath("pair")+" && clusvcadm -d vm:replaced && mv new replaced.img")
	wantFailure(t, p.host2, "clusvcadm -e vm:replaced")
	shell(t, p.host2, "set -e; clusvcadm -d vm:replaced; cmand record restore --moved-disks vm:replaced current; clusvcadm -e vm:replaced; clusvcadm -R vm:replaced")
	guests["replaced"].awaitWrite(t, vmDeadline, time.Now(), p.host2)
}

// TestSnapshotOfALostHost has a host that makes snapshots while it is cut off, and a guest that forges one.
func TestSnapshotOfALostHost(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...), "waits")
	waits, discarded := p.guests[0], p.add(t, writer{name: "discarded"})
	victim, forger := p.add(t, writer{name: "victim"}), p.add(t, writer{name: "victim2"})
	p.form(t, withoutGuard...)
	p.place(t, p.host1, waits, discarded, victim)
	shell(t, p.host1, "clusvcadm --sync vm:victim2")
	setBMCs(t, false, p.host1)
	must(t, p.host1.Cut(t.Context(), Cluster))
	shell(t, p.host1, snapshotTo("waits", "waits.top")+" && "+snapshotTo("discarded", "monday.qcow2"))
	waits.awaitWrite(t, vmDeadline, time.Now().Add(time.Second), p.host1)
	shell(t, p.host1, "virsh suspend waits; virsh suspend discarded") // these guests never flush, so QEMU must
	must(t, p.host1.PowerOff())
	cut := time.Now()
	shell(t, p.host2, fmt.Sprintf("qemu-img create -q -f qcow2 -F raw -b %s %s && qemu-io -c 'write 8k 4k' %[2]s", victim.image(), forger.image()))
	setBMCs(t, true, p.host1)

	victim.awaitWrite(t, witnessDeadline, cut, p.host2)
	awaitStatus(t, p.host2, "later writes in its snapshot "+sharePath("pair")+"/waits.top")
	awaitStatus(t, p.host2, "cmand record restore --moved-disks vm:discarded current")
	shell(t, p.host2, "set -e; clusvcadm -d vm:discarded; cmand record restore --moved-disks vm:discarded current; clusvcadm -e vm:discarded")
	discarded.awaitWrite(t, vmDeadline, cut, p.host2)
	if n := len(p.host2.Processes(QEMU("waits"))); n > 0 {
		t.Fatal("the guest runs on its former image")
	}
	must(t, p.host1.Mend(t.Context(), Cluster))
	p.bringUp(t, p.host1)
	waits.awaitWrite(t, witnessDeadline, cut, nil) // its history shows that no write is lost
}

// TestUpgradeOfRecords starts guests whose records come from the previous release, which may lack their newer facts.
func TestUpgradeOfRecords(t *testing.T) {
	prereq.Long(t)
	older, hosts := previousCmand(t), rack(t, 2, programs(t)...)
	p := witnessPairIn(t, hosts)
	for _, h := range p.Hosts {
		p.install(t, h, older)
	}
	running := p.add(t, writer{name: "running", driver: "discard='ignore'", mirrored: true})
	stopped, merged := p.add(t, writer{name: "stopped"}), p.add(t, writer{name: "merged", idles: true, mirrored: true})
	running.asClone(t, p.host1)
	stopped.asClone(t, p.host1)
	p.form(t)
	p.place(t, p.host1, running, stopped)
	shell(t, p.host1, "set -e; cd "+sharePath("pair")+"; clusvcadm -e vm:merged; "+snapshotTo("merged", "merged.top")+`
clusvcadm -R vm:merged; sleep 3; `+commitOverlay("merged")+`; clusvcadm --sync vm:merged
clusvcadm -d vm:merged; clusvcadm -d vm:stopped`)
	upgrade := func(h *Host) {
		p.install(t, h, "../../../bin/cmand")
		p.endUnit(t, h)
		p.startUnit(t, h)
		p.awaitWhole(t)
	}

	upgrade(p.host1)
	shell(t, p.host1, "virsh start stopped && virsh destroy stopped")
	p.place(t, p.host2, running)
	upgrade(p.host2)
	running.continues(t, time.Now(), p.host2)
	since := time.Now()
	for _, w := range []writer{stopped, merged} {
		shell(t, p.host2, "clusvcadm -e vm:"+w.name+" -m "+p.host2.ClusterName())
		w.awaitWrite(t, vmDeadline, since, p.host2)
	}
	must(t, p.host2.PowerOff())
	cut := time.Now()
	for _, w := range p.guests {
		w.awaitWrite(t, witnessDeadline, cut, p.host1)
	}
}

// TestRescuedSnapshot has a host return while the VM still waits for a snapshot that this host made when it was cut off.
func TestRescuedSnapshot(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...), "web")
	web, file := p.guests[0], sharePath("pair")+"/web.xml"
	shell(t, p.host1, "virsh dumpxml web >"+file+" && virsh undefine web")
	p.guests = nil
	favoured := []writer{p.add(t, writer{name: "one"}), p.add(t, writer{name: "two"})} // the witness chooses their host
	p.form(t)
	p.place(t, p.host2, favoured...)
	shell(t, p.host1, "ccs --addvm web autostart=0 xmlfile="+file+" --activate")
	p.place(t, p.host1, web)
	setBMCs(t, false, p.host1)
	must(t, p.host1.Cut(t.Context(), Cluster))
	shell(t, p.host1, snapshotTo("web", "web.top"))
	awaitScript(t, p.host1, "grep web.top /var/lib/cmand/records/vm:web/pivots")
	shell(t, p.host1, "virsh suspend web") // this guest never flushes, so QEMU must
	must(t, p.host1.PowerOff())
	setBMCs(t, true, p.host1)
	awaitStatus(t, p.host2, "later writes in its snapshot")

	must(t, p.host1.Mend(t.Context(), Cluster))
	p.bringUp(t, p.host1)
	p.awaitWhole(t)
	time.Sleep(15 * time.Second) // several rounds of the watch for damage
	since := time.Now()
	shell(t, p.host1, "sed -i \"s/web.img/web.top/; s/type='raw'/type='qcow2'/\" "+file)
	web.awaitWrite(t, witnessDeadline, since, nil)
	time.Sleep(10 * time.Second)
	shell(t, p.host1, "! clustat --check | grep 'may be damaged' && ! grep 'may be damaged' /var/log/cmand.log")
}
