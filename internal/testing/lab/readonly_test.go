package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestReadOnlySystemDisk makes the system disk of one node read-only and cuts the power of
// another. The two survivors keep their quorum and their VMs, and recover the third VM.
func TestReadOnlySystemDisk(t *testing.T) {
	prereq.Long(t)
	const limit = 90 * time.Second
	r := newRig(t, 3)
	r.devices = func(h *Host) string { return ipmi("power-"+h.Name, h.PowerAddress(), `action="off"`) }
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="power"><device name="power-%s"/></method></fence>`, h.Name)
	}
	r.form(t, r.Hosts...)
	dead, sick, healthy := r.host1, r.host2, r.Host("host3")
	began := time.Now()
	shell(t, sick, `for dir in /etc/cluster /etc/libvirt /var/lib/cmand /var/lib/corosync /var/lib/libvirt /var/log/cluster /var/log/libvirt; do
		mount -o bind,ro $dir $dir || exit; done`)
	check := func(event string) {
		t.Helper()
		awaitService(t, limit, "vm:vm1", "started "+healthy.ClusterName(), sick, healthy)
		for _, h := range []*Host{sick, healthy} {
			guest := homeVM(h)
			awaitService(t, limit, "vm:"+guest, "started "+h.ClusterName(), sick, healthy)
			eventually(t, limit, guest+" counts on "+h.Name, counts(t, h, guest))
			if at, err := h.Started(guest); err != nil || at.After(began) {
				t.Fatalf("after %s, %s did not keep running on %s (%v)", event, guest, h.Name, err)
			}
		}
	}

	if err := dead.PowerOff(); err != nil {
		t.Fatal(err)
	}
	check("the power cut")

	sick.Signal(syscall.SIGKILL, Named("cmand"))
	if err := sick.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	check("the restart of cmand")
	if log := cmandLog(t, sick); strings.Contains(log, "operations are suspended") {
		t.Errorf("%s waits for its disk, and would exit:\n%s", sick.Name, log)
	}
}
