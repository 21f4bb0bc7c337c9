package lab

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// threeSnapshots leaves a guest on the overlay NAME.wed. Its record knows the fingerprints of all backing files.
func threeSnapshots(vm string) (script string) {
	for _, day := range []string{"mon", "tue", "wed"} {
		script += snapshotTo(vm, vm+"."+day) + "; sleep 1; clusvcadm --sync vm:" + vm + "\n"
	}
	return script
}

// mergeOldest commits the first of threeSnapshots, and deletes it.
func mergeOldest(vm string) string {
	return fmt.Sprintf("virsh blockcommit %s hda --top %s.mon --base %[2]s.img --wait; rm %[2]s.mon\n", vm, sharePath("pair")+"/"+vm)
}

// TestMergedSnapshot follows the merge of a guest's oldest snapshot with each kind of start.
func TestMergedSnapshot(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	follows := map[string]string{
		"restarted": "clusvcadm -R vm:%s", "relocated": "clusvcadm -r vm:%s", "migrated": "clusvcadm -M vm:%s -m " + p.host2.ClusterName(),
		"disabled": "clusvcadm -d vm:%s; clusvcadm -e vm:%[1]s", "forced": "clusvcadm --force-off vm:%s; clusvcadm -e vm:%[1]s",
		"plain": "", "slow": "", "unseen": "",
	}
	for name := range follows {
		p.add(t, writer{name: name, mirrored: true})
	}
	p.form(t)
	p.place(t, p.host1, p.guests...)
	for name, next := range follows {
		script := "set -e\n" + threeSnapshots(name)
		if next != "" {
			script += mergeOldest(name) + fmt.Sprintf(next, name)
		}
		shell(t, p.host1, script)
	}
	shell(t, p.host1, mergeOldest("plain"))
	p.endUnit(t, p.host1)
	shell(t, p.host1, "set -e; virsh blockcommit unseen hda --active --wait; virsh blockjob unseen hda --abort")
	p.startUnit(t, p.host1)
	p.awaitWhole(t)
	time.Sleep(3 * time.Second) // the new cmand's first look
	p.share.set(t, storageSlow, p.host1)
	shell(t, p.host1, mergeOldest("slow")+"sleep 8") // the record waits for the share, and a refresh may be under way

	must(t, p.host1.PowerOff())
	cut := time.Now()
	for _, w := range p.guests {
		w.awaitWrite(t, witnessDeadline, cut, p.host2)
	}
}

// TestMergeBeforeUpgrade has a record that release 0.12 has made wrong, and one that rightly refuses a template.
func TestMergeBeforeUpgrade(t *testing.T) {
	prereq.Long(t)
	older, hosts := previousCmand(t), rack(t, 2, programs(t)...)
	p := witnessPairIn(t, hosts)
	for _, h := range p.Hosts {
		p.install(t, h, older)
	}
	merged, clone := p.add(t, writer{name: "merged", mirrored: true}), p.add(t, writer{name: "clone"})
	clone.asClone(t, p.host1)
	p.form(t)
	p.place(t, p.host1, merged, clone)
	shell(t, p.host1, "set -e\n"+threeSnapshots("merged")+mergeOldest("merged")+"echo newer | dd of="+clone.image()+" seek=100 conv=notrunc status=none")
	awaitScript(t, p.host2, "clustat --check | grep 'vm:merged.*is not the one'")
	for _, h := range p.Hosts {
		p.install(t, h, "../../../bin/cmand")
		p.endUnit(t, h)
		p.startUnit(t, h)
		p.awaitWhole(t)
	}
	awaitScript(t, p.host2, "clustat --check >/root/check || true; grep vm:clone /root/check && ! grep vm:merged /root/check")
	if last := merged.awaitWrite(t, vmDeadline, time.Now(), p.host1); last.boot != 1 {
		t.Fatalf("the guest is in boot %d", last.boot)
	}
	must(t, p.host1.PowerOff())
	merged.awaitWrite(t, witnessDeadline, time.Now(), p.host2)
	awaitStatus(t, p.host2, "clone.img of disk")
}

// TestOverlayOfAnotherProgram tries something out on overlays of idle disks.
func TestOverlayOfAnotherProgram(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	restarted, lost := p.add(t, writer{name: "restarted", idles: true}), p.add(t, writer{name: "lost", idles: true})
	prepared, cloned := p.add(t, writer{name: "prepared"}), p.add(t, writer{name: "cloned", idles: true})
	p.form(t)
	create := func(w writer) string {
		return fmt.Sprintf("qemu-img create -q -f qcow2 -F raw -b %s %[1]s.test; ", w.image())
	}
	write := func(w writer) string { return "qemu-io -c 'write 8k 4k' " + w.image() + ".test; " }
	for _, w := range p.guests {
		since := time.Now()
		shell(t, p.host1, "clusvcadm -e vm:"+w.name+" -m "+p.host1.ClusterName())
		w.awaitWrite(t, vmDeadline, since, p.host1)
	}
	shell(t, p.host1, "set -e; "+create(cloned)+write(cloned)+`sed 's,<name>cloned,<name>trial,; s,cloned.img,&.test,' /root/cloned.xml | virsh define /dev/stdin`)
	shell(t, p.host1, "set -e; "+create(restarted)+write(restarted)+"clusvcadm -R vm:restarted; "+create(lost)+create(prepared)+"sleep 5; "+write(lost)+"sleep 5")

	setBMCs(t, false, p.host1)
	must(t, p.host1.Cut(t.Context(), Cluster))
	shell(t, p.host1, strings.Replace(snapshotTo("prepared", "prepared.img.test"), "--disk-only", "--disk-only --reuse-external", 1))
	prepared.awaitWrite(t, vmDeadline, time.Now().Add(time.Second), p.host1)
	shell(t, p.host1, "virsh suspend prepared") // this guest never flushes, so QEMU must
	must(t, p.host1.PowerOff())
	shell(t, p.host2, write(lost))
	cut := time.Now()
	setBMCs(t, true, p.host1)
	for _, w := range []writer{restarted, lost, cloned} {
		w.awaitWrite(t, witnessDeadline, cut, p.host2)
	}
	awaitStatus(t, p.host2, "later writes in its snapshot "+prepared.image()+".test")
}

// TestCrowdedShare starts a guest beside many images, on a share that is slow for cmand.
func TestCrowdedShare(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...), "web")
	p.form(t)
	shell(t, p.host1, "seq -f '"+sharePath("pair")+"/other%g.qcow2' 300 | xargs touch")
	p.share.set(t, probesOnly+storageSlow, p.Hosts...)
	p.place(t, p.host1, p.guests...)
	shell(t, p.host1, "clusvcadm -R vm:web")
}

// TestChainsOfAReturningHost changes chains where cmand cannot see it. The guests wait for that host, and continue when it returns.
func TestChainsOfAReturningHost(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	for _, name := range []string{"nightly", "merged", "pivoted"} {
		p.add(t, writer{name: name})
	}
	p.form(t)
	p.place(t, p.host1, p.guests...)
	shell(t, p.host1, "set -e\n"+threeSnapshots("merged")+threeSnapshots("pivoted")+snapshotTo("nightly", "nightly.night")+"; clusvcadm --sync vm:nightly\n"+
		commitOverlay("nightly")+"; clusvcadm --sync vm:nightly; rm "+sharePath("pair")+"/nightly.night")
	p.host1.Signal(syscall.SIGSTOP, Named("cmand"))
	shell(t, p.host1, "set -e\n"+mergeOldest("merged")+commitOverlay("pivoted")+"\n"+snapshotTo("nightly", "nightly.night")+`
sleep 2; for vm in nightly merged pivoted; do virsh suspend $vm; done # these guests never flush, so QEMU must`)
	must(t, p.host1.PowerOff())
	cut := time.Now()
	awaitStatus(t, p.host2, "later writes in its snapshot")

	p.bringUp(t, p.host1)
	for _, w := range p.guests {
		first, all := w.awaitWrite(t, witnessDeadline, cut, nil), w.arrivals(t)
		if last := all[slices.Index(all, first)-1]; first.boot != 2 || first.count != last.count+1 {
			t.Errorf("%s continues with %+v after %+v", w.name, first, last)
		}
	}
}
