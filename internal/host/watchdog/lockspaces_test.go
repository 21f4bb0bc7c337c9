package watchdog

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"
)

// fakeDLM stands in for the kernel's list of lockspaces.
type fakeDLM struct {
	exists, unreadable atomic.Bool
	finalScans         atomic.Int32
}

func (d *fakeDLM) list(final bool) ([]string, error) {
	if final {
		d.finalScans.Add(1)
	}
	switch {
	case d.unreadable.Load():
		return nil, errors.New("too many open files")
	case d.exists.Load():
		return []string{"lvm_vg"}, nil
	}
	return nil, nil
}

func serveWithDLM(t *testing.T, device bool, timeout time.Duration) (*served, *Client, *fakeDLM) {
	dlm := &fakeDLM{}
	s := serveOn(t, shortDir(t)+"/s", nil, func(o *Options) { o.Lockspaces = dlm.list })
	c, _ := s.client(t)
	config, want := Config{Timeout: timeout}, Armed{}
	if device {
		config.Device, config.DeviceTimeout = newFakeDevice(t).path, time.Second
		want = Armed{Device: true, DeviceTimeout: time.Second, Lockspaces: true}
	}
	configure(t, c, config, want)
	return s, c, dlm
}

func TestLockspaceResetsTheNode(t *testing.T) {
	for name, begin := range map[string]func(*testing.T, *served, *Client, *fakeDLM){
		"it exists":            func(_ *testing.T, _ *served, _ *Client, d *fakeDLM) { d.exists.Store(true) },
		"the list is unusable": func(_ *testing.T, _ *served, _ *Client, d *fakeDLM) { d.unreadable.Store(true) },
		"it appears on an idle node": func(t *testing.T, s *served, _ *Client, d *fakeDLM) {
			await(t, "the node is idle", func() bool { return s.logged.has("no reboot is needed") && d.finalScans.Load() > 0 })
			d.exists.Store(true)
		},
		"the device was given up": func(t *testing.T, _ *served, c *Client, d *fakeDLM) {
			configure(t, c, Config{Timeout: testTimeout}, Armed{Lockspaces: true})
			d.exists.Store(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			began := monotonic()
			s, c, dlm := serveWithDLM(t, true, testTimeout)
			begin(t, s, c, dlm)
			await(t, "the node is reset", func() bool { return len(s.reboots) > 0 })
			if took := <-s.reboots - began; took < testTimeout {
				t.Errorf("reset after %v; want at least %v", took, testTimeout)
			}
		})
	}
}

func TestLockspaceSurvivesBriefLossOfQuorum(t *testing.T) {
	t.Parallel()
	const timeout = 8 * time.Second
	s, c, dlm := serveWithDLM(t, true, timeout)
	dlm.exists.Store(true)
	end := time.Now().Add(timeout + time.Second)
	await(t, "the reset is announced", func() bool { return s.logged.has("DLM lockspaces exist") })
	for ; time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		c.Feed()
	}
	if len(s.reboots) > 0 {
		t.Error("the node was reset although quorum had returned")
	}
}

func TestLockspaceWithoutDevice(t *testing.T) {
	t.Parallel()
	s, _, dlm := serveWithDLM(t, false, testTimeout)
	dlm.exists.Store(true)
	await(t, "the node counts as idle", func() bool { return s.logged.has("no reboot is needed") })
}
