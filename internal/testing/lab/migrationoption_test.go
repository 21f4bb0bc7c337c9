package lab

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

func TestCompressedMigration(t *testing.T) {
	prereq.Long(t)
	l := newMigrationLab(t,
		memGuest{"both", 4, 1, 1, `migrate_options="--compressed --comp-xbzrle-cache 4194304"`},
		memGuest{"cache", 4, 1, 1, `migrate_options="--comp-xbzrle-cache 4194304"`})
	for _, vm := range []string{"both", "cache"} {
		_, to, wait := l.begin(t, vm)
		wait("Success")
		l.wantOn(t, vm, to)
	}
}

// QEMU 7.2 sometimes hangs on the target when it loses its parallel streams. A stopped process always does. cmand exits within a
// second, which can be just after the target has learned of the abort. A kill at that moment stands for this.
func TestRestartInParallelMigration(t *testing.T) {
	prereq.Long(t)
	l := newMigrationLab(t, memGuest{"slow", 96, 0, 0, `migrate_options="--bandwidth 1 --parallel"`})
	l.host1.Signal(syscall.SIGKILL, Named("cmand"))
	l.endUnit(t, l.host1)
	l.startUnit(t, l.host1)
	for range 2 {
		from, to, wait := l.begin(t, "slow")
		awaitTransfer(t, from, "slow")
		to.Signal(syscall.SIGSTOP, QEMU("slow"))
		from.Signal(syscall.SIGTERM, Named("cmand"))
		for began := time.Now(); len(from.Processes(Named("cmand"))) > 0 && time.Since(began) < time.Minute; time.Sleep(5 * time.Millisecond) {
			if status, _ := to.ReadFile("/run/libvirt/qemu/slow.xml"); strings.Contains(status, "phase='finish3'") {
				t.Log("the target has the finish call after", time.Since(began))
				from.Signal(syscall.SIGKILL, Named("cmand"))
			}
		}
		l.endUnit(t, from)
		l.startUnit(t, from)
		wait()
		eventually(t, time.Minute, "the target has ended its copy", func() string {
			if len(to.Processes(QEMU("slow"))) > 0 {
				return "its QEMU remains"
			}
			return ""
		})
		l.wantOn(t, "slow", from)
	}
	l.finish(t, "slow")
}
