package lab

import (
	"syscall"
	"testing"

	"fangnetz/internal/host/startguard"
	"fangnetz/internal/testing/prereq"
)

// TestSwitchoverWithoutBothDaemons has the source's libvirtd cancel a migration for its exit, while the target runs the
// guest and the source's cmand stalls. That cmand dies too, and libvirtd returns first.
func TestSwitchoverWithoutBothDaemons(t *testing.T) {
	prereq.Long(t)
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{})
	defer l.spared(t, l.host2, l.guest)()
	release := holdMigration(t, "vm1", l.host1, l.host2, resumed)
	l.host1.Signal(syscall.SIGSTOP, Named("cmand"))
	restartHungLibvirtd(t, l.host1, func() {
		l.host1.Signal(syscall.SIGKILL, Named("cmand"))
		release()
	})
	if l.guest.checkHistory(t); t.Failed() {
		t.FailNow()
	}
	l.startUnit(t, l.host1)
	l.wantOneCopy(t)
}

// TestPreviousReleaseWithTheRestartHook downgrades a host, which keeps the hook, and restarts its libvirtd at a switchover.
func TestPreviousReleaseWithTheRestartHook(t *testing.T) {
	prereq.Long(t)
	older := previousCmand(t)
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{})
	l.install(t, l.host1, older)
	l.endUnit(t, l.host1)
	l.startUnit(t, l.host1)
	l.awaitWhole(t)
	l.source = l.host1
	l.strikeAll(t, []phase{resumed}, hungExit)
	run(t, l.host1, "test", "-x", startguard.RestartHookFile)
	l.place(t, l.host1, l.guest)
	run(t, l.host1, "clusvcadm", "-R", "vm:vm1")
	l.wantOneCopy(t)
}
