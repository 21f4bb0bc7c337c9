package app

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestWatchdogStaysWhileLockspacesRemain(t *testing.T) {
	p, root := guardPaths(t), t.TempDir()
	lockspace := root + "/sys/kernel/dlm/lvm_vg"
	if err := errors.Join(unix.Mkfifo(p.watchdog, 0o600), os.MkdirAll(lockspace, 0o755)); err != nil {
		t.Fatal(err)
	}
	device, err := os.OpenFile(p.watchdog, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	c := pair(time.Hour)
	g := open(t, p, c)
	g.host.Root = root
	if _, err := g.Running(nil); err == nil || !strings.Contains(err.Error(), "lvm_vg") {
		t.Errorf("Running() = %v; want the lockspace, so that cmand stops feeding without quorum", err)
	}
	process := peer(t, p)
	g.leave(t.Context(), true)
	if g = open(t, p, c); peer(t, p) != process {
		t.Error("a cmand that left in order stopped the watchdog process despite the lockspace")
	}
	g.leave(t.Context(), true)
	gone(t, p)
}
