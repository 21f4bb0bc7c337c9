package lab

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestStorageDefaultDisk runs a Linux guest whose disk has neither cache nor error_policy, on a LUN whose partition kpartx
// has mapped. That map holds the LUN open, so a host keeps its cache of the LUN after the guest has left.
func TestStorageDefaultDisk(t *testing.T) {
	prereq.Long(t)
	prereq.Programs(t, "kpartx")
	w := linuxWriter{sanRig: newSANRig(t, 2), name: "web", lun: iscsiGuestLUN}
	w.install(t)
	must(t, w.host1.WriteFile("/root/web.xml", w.xml("/dev/lun1"), 0o644))
	w.startOnLUNs(t)
	w.startAndMigrate(t)
	for _, h := range w.Hosts {
		w.sh(t, h, "grep ^part1- /sys/block/$(readlink /dev/lun1)/holders/*/dm/uuid; sync")
	}
	t.Run("failover back", w.failBack) // a guest on old data can still meet the next fault
	w.step(t, "refused writes", w.refuseWrites)

	for _, h := range w.Hosts {
		must(t, h.PowerOff())
	}
	if stored, acknowledged := w.stored(t), w.acknowledged(); stored < acknowledged {
		t.Errorf("the LUN has %d writes after a power cut; want the %d that the guest has acknowledged", stored, acknowledged)
	}
}

func (w linuxWriter) acknowledged() int { return slices.Max(w.reports("wrote", w.Hosts...)) }

func (w linuxWriter) wantBoots(t *testing.T, want int) {
	t.Helper()
	if found := w.reports("found", w.Hosts...); len(found) != want {
		t.Errorf("the guest has booted %d times, and found %v writes; want %d boots", len(found), found, want)
	}
}

// startAndMigrate has the cluster start the guest of /root/web.xml on host1, and migrate it to host2.
func (w linuxWriter) startAndMigrate(t *testing.T) {
	w.step(t, "start", func(t *testing.T) {
		w.sh(t, w.host1, "virsh define /root/web.xml; ccs --addvm web autostart=0 --activate; clusvcadm -e vm:web -m "+w.host1.ClusterName())
		w.awaitBoot(t, w.host1, 1)
		w.awaitWrites(t, w.host1)
	})
	w.step(t, "migration", func(t *testing.T) {
		w.sh(t, w.host1, "clusvcadm -M vm:web -m "+w.host2.ClusterName())
		w.awaitWrites(t, w.host2)
		w.wantBoots(t, 1)
	})
}

// failBack cuts the power of host2, so that the guest boots on the host that it has left.
func (w linuxWriter) failBack(t *testing.T) {
	must(t, w.host2.PowerOff())
	acknowledged := w.acknowledged()
	w.awaitBoot(t, w.host1, 2)
	w.awaitWrites(t, w.host1)
	w.wantBoots(t, 2)
	found := w.reports("found", w.host1)[1]
	t.Logf("the guest had acknowledged %d writes, and found %d", acknowledged, found)
	if found < acknowledged {
		t.Errorf("the guest has lost %d acknowledged writes", acknowledged-found)
	}
}

// refuseWrites has the storage server protect the LUN for 20 s on the hosts' clocks. The guest must continue without a boot.
func (w linuxWriter) refuseWrites(t *testing.T) {
	must(t, w.host2.PowerOn(t.Context()))
	w.awaitVotes(t)
	w.awaitWrites(t, w.host1)
	protect := func(on int) {
		must(t, tgtadm(t.Context(), "update", "logicalunit", "--lun", "1", "--params", fmt.Sprintf("readonly=%d", on)))
	}
	protect(1)
	w.until(t, "the LUN refuses a write of host1", func() bool { return strings.Contains(w.log(w.host1, "console"), "critical target error") })
	w.sleep(20 * time.Second)
	protect(0)
	defer func() {
		if t.Failed() {
			t.Log(w.sh(t, w.host1, "virsh domstate --reason web || true; virsh domblkerror web || true; clustat --check || true"))
		}
	}()
	w.awaitWrites(t, w.host1)
	w.wantBoots(t, 2)
}
