package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestSuspendedGuest stops the node of a suspended guest in order, and then kills the corosync of the guest's next node.
func TestSuspendedGuest(t *testing.T) {
	prereq.Long(t)
	r := newRig(t, 3)
	r.devices = func(h *Host) string { return ipmi("power-"+h.Name, h.PowerAddress(), "") }
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="power"><device name="power-%s"/></method></fence>`, h.Name)
	}
	r.form(t, r.host1)
	const shown = `clustat --json -s vm:vm1 | grep '"suspended": true'`
	run(t, r.host1, "virsh", "suspend", "vm1")
	awaitScript(t, r.host2, shown)
	if table := run(t, r.host2, "clustat"); strings.Contains(table, "suspend") {
		t.Errorf("the piped output has changed:\n%s", table)
	}
	run(t, r.host1, "virsh", "resume", "vm1")
	awaitScript(t, r.host2, "! "+shown+" || exit 1")

	run(t, r.host1, "virsh", "suspend", "vm1")
	r.host1.Signal(syscall.SIGTERM, Named("cmand"))
	eventually(t, 3*time.Minute, "vm1 ends on host1", func() string {
		if len(r.host1.Processes(QEMU("vm1"))) > 0 {
			return "its QEMU still runs"
		}
		return ""
	})
	if text, err := r.host1.ConsoleText("vm1"); err != nil || !strings.Contains(text, "power button") {
		t.Errorf("vm1 has not shut down: %v", err)
	}
	if history := run(t, r.host2, "clustat", "--history", "vm:vm1"); strings.Contains(history, "destroy") {
		t.Errorf("vm1 was destroyed:\n%s", history)
	}

	var owner *Host
	eventually(t, time.Minute, "vm1 runs again", func() string {
		for _, owner = range r.Hosts[1:] {
			if len(owner.Processes(QEMU("vm1"))) > 0 {
				return ""
			}
		}
		return "no host has its QEMU"
	})
	awaitService(t, time.Minute, "vm:vm1", "started "+owner.ClusterName(), owner)
	owner.Signal(syscall.SIGKILL, Named("corosync"))
	awaitScript(t, owner, "grep 'vm:vm1.*destroy.*forced power-off: cmand cannot continue: .*corosync' /var/lib/cmand/history")
}
