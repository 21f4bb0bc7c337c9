package lab

import (
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestAddSavedVM hands VMs to the cluster after virsh managedsave. They are on host2, which is not the first choice.
func TestAddSavedVM(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	p.guests = nil // web and db, which are on LUNs of host1, are added later
	saved := func(t *testing.T, name string) writer {
		w := writer{name: name, share: p.share}
		w.define(t, p.host2)
		run(t, p.host2, "virsh", "start", name)
		w.awaitWrite(t, vmDeadline, time.Now(), p.host2)
		run(t, p.host2, "virsh", "managedsave", name)
		return w
	}
	wantBoots := func(t *testing.T, w writer, want int) {
		t.Helper()
		w.awaitWrite(t, vmDeadline, time.Now(), nil)
		awaitScript(t, p.host1, "clustat -s vm:"+w.name+" | grep started && clusvcadm --sync vm:"+w.name)
		if got := w.checkHistory(t); got != want {
			t.Fatalf("%s is in boot %d; want %d", w.name, got, want)
		}
	}
	first := saved(t, "first")
	must(t, p.host1.WriteFile("/root/first.xml", run(t, p.host2, "virsh", "dumpxml", "first"), 0o644))
	run(t, p.host1, "virsh", "define", "/root/first.xml")
	p.guests = append(p.guests, first)
	p.form(t)
	t.Run("in the first cluster.conf, and defined on both hosts", func(t *testing.T) {
		shell(t, p.host1, "clusvcadm --sync vm:first; clusvcadm -e vm:first")
		wantBoots(t, first, 1)
	})
	t.Run("with ccs, and again after a release", func(t *testing.T) {
		w := saved(t, "added")
		shell(t, p.host1, "ccs --addvm added --activate")
		wantBoots(t, w, 1)
		wantOutput(t, p.host1, "clustat --history", "resuming the memory that was saved on host2")
		shell(t, p.host2, "ccs --releasevm added && virsh managedsave added && ccs --addvm added --activate")
		wantBoots(t, w, 1)
	})
	t.Run("the disk has changed", func(t *testing.T) {
		w := saved(t, "old")
		shell(t, p.host2, "touch -d '1 hour ago' /var/lib/libvirt/qemu/save/old.save && ccs --addvm old --activate")
		wantBoots(t, w, 2)
		wantOutput(t, p.host1, "clustat --history", "ignoring the memory")
	})
	t.Run("on a LUN", func(t *testing.T) {
		for _, name := range []string{"web", "db"} {
			run(t, p.host1, "virsh", "start", name)
			awaitProgress(t, p.luns[name].file)
			shell(t, p.host1, "virsh managedsave "+name+" && ccs --addvm "+name+" --activate")
			awaitMatch(t, p.host2, "virsh start "+name, "clustat", "--check")
		}
		t.Log(run(t, p.host2, "clustat"), try(t, p.host2, "clustat", "--check").Stdout)
		wantFailure(t, p.host2, "clusvcadm -e vm:web", "virsh managedsave-remove web")
		awaitScript(t, p.host1, "virsh start web") // the start guard refuses it during a retry
		run(t, p.host1, "virsh", "managedsave-remove", "db")
		p.wantOnlyOn(t, "web", p.host1, 1)
		if boot := awaitProgress(t, p.luns["db"].file).Boot; boot != 2 {
			t.Errorf("db is in boot %d; want 2", boot)
		}
		// After its first run, an image keeps no VM down.
		shell(t, p.host1, "clusvcadm --sync vm:web && clusvcadm --force-off vm:web && virsh start web")
		awaitProgress(t, p.luns["web"].file)
		shell(t, p.host1, "virsh managedsave web && clusvcadm -e vm:web")
		p.wantOnlyOn(t, "web", p.host1, 3)
	})
}
