package lab

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// undisturbed requires that a guest on host1 keeps its QEMU for over twice fault_timeout, while its node reports a problem.
func (l *outageLab) undisturbed(t *testing.T, w writer, mode storageMode, cause string) {
	l.enable(t, w)
	id := run(t, l.host1, "virsh", "domid", w.name)
	w.share.set(t, mode, l.host1)
	l.awaitIncident(t, w, cause)
	time.Sleep(75 * time.Second)
	l.awaitIncident(t, w, cause)
	if !w.idles {
		w.continues(t, time.Now(), l.host1)
	}
	w.share.set(t, storageOK, l.host1)
	l.awaitIncident(t, w, "")
	if now := run(t, l.host1, "virsh", "domid", w.name); now != id {
		t.Errorf("the domain ID has changed from %q to %q", id, now)
	}
	if live := run(t, l.host1, "virsh", "dumpxml", w.name); strings.Contains(live, "<iotune>") {
		t.Errorf("an I/O limit is left:\n%s", live)
	}
}

// TestFaultMatrixEvidence destroys and fences only for guests whose own requests fail or hang.
func TestFaultMatrixEvidence(t *testing.T) {
	prereq.Long(t)
	l, began := newOutageLab(t, 3), time.Now()
	cases := map[string]func(*testing.T){}
	for _, policy := range []string{"report", "ignore", "enospace"} {
		w := l.guest(t, writer{name: policy, driver: "error_policy='" + policy + "'"})
		cases["I/O errors with error_policy "+policy] = func(t *testing.T) {
			l.enable(t, w)
			failed := w.share.set(t, storageFailing, l.host1)
			l.awaitIncident(t, w, "its disk requests fail")
			measured(t, "fault to recovery", failed, w.restarted(t, 90*time.Second, failed, l.host2))
			wantOutput(t, l.host2, "clustat --history vm:"+w.name, "forced power-off: fault_timeout expired")
		}
	}
	for name, c := range map[string]struct {
		w     writer
		mode  storageMode
		cause string
	}{
		"the probe fails":                 {writer{name: "fails"}, probesFail, "input/output error"},
		"the probe hangs":                 {writer{name: "hangs"}, probesHang, "does not respond"},
		"the storage of an idle guest":    {writer{name: "idle", idles: true}, storageHung, "does not respond"},
		"an idle guest with hidden disks": {writer{name: "hidden", idles: true, driver: "io='native'"}, storageHung, "does not respond"},
	} {
		w := l.guest(t, c.w)
		cases[name] = func(t *testing.T) { l.undisturbed(t, w, c.mode, c.cause) }
	}
	native := l.guest(t, writer{name: "native", driver: "io='native'"})
	l.form(t, `fault_timeout="30" fault_fencing="1"`)
	concurrently(t, cases)
	l.notFenced(t, began)
	t.Run("a hidden request hangs", func(t *testing.T) {
		l.enable(t, native)
		failed := native.share.set(t, storageHung, l.host1)
		measured(t, "fault to next write", failed, native.restarted(t, 3*time.Minute, failed, l.host2))
		l.onlyFenced(t, l.host1, failed)
	})
}
