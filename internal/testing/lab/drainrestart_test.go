package lab

import (
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// clusvcadm reports the result of a drain although its own cmand has crashed, and has then restarted in order.
func TestDrainWaitsAcrossRestarts(t *testing.T) {
	prereq.Long(t)
	r := formAbsenceRig(t, 2)
	r.host2.Signal(syscall.SIGSTOP, QEMU("vm2")) // holds up its migration
	shell(t, r.host1, `(clusvcadm --drain `+r.host2.ClusterName()+`; echo status $?) >/tmp/drain 2>&1 &`)
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		awaitText(t, r.host1, `"drained": true`, "clustat", "--json")
		awaitText(t, r.host1, "clusvcadm", "ss", "-xp")
		if signal == syscall.SIGKILL {
			r.host1.Signal(signal, Named("cmand"))
		} else {
			r.endUnit(t, r.host1)
		}
		r.startUnit(t, r.host1)
	}
	r.host2.Signal(syscall.SIGCONT, QEMU("vm2"))
	awaitText(t, r.host1, "status 0", "cat", "/tmp/drain")
	awaitService(t, time.Minute, "vm:vm2", "started "+r.host1.ClusterName(), r.host1)
}
