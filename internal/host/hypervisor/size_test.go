package hypervisor

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"
)

const tebibyte = "<memory unit='TiB'>1</memory>"

// largeGuest returns a host whose VM web has 1 TiB. Only the time for that memory is long.
func largeGuest(t *testing.T, d *libvirtd) *Host {
	h := d.host(t)
	h.limits.ask, h.limits.destroy, h.limits.start = defaultLimits.ask, time.Second, time.Second
	c := h.all()[0]
	c.limits.ask, c.pidDir = defaultLimits.ask, t.TempDir()
	if err := os.WriteFile(c.pidDir+"/web.xml", []byte("<domstatus><domain>"+tebibyte+"</domain></domstatus>"), 0o600); err != nil {
		t.Fatal(err)
	}
	return h
}

// outlast lets an operation run for twice the limit of a small guest, and then releases it.
func outlast(t *testing.T, operation func() error, release func()) {
	t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- operation() }()
	select {
	case err := <-ended:
		t.Fatalf("it has ended early: %v", err)
	case <-time.After(2 * time.Second):
	}
	release()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}

func TestLargeGuest(t *testing.T) {
	t.Run("start", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t)
		h := largeGuest(t, w.libvirtd(t, "source"))
		w.onceAt("source: create", 1, hangs)
		outlast(t, func() error { return h.Start(t.Context(), vm("web"), "<domain><name>web</name>"+tebibyte+"</domain>") }, w.goOn)
	})
	t.Run("destroy", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t)
		d := w.libvirtd(t, "source")
		d.put("web", true)
		h := largeGuest(t, d)
		w.always("source: destroy", hangs)
		outlast(t, func() error { return h.Destroy(t.Context(), "web") }, w.goOn)
	})
	t.Run("exit after a shutdown", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t)
		d := w.libvirtd(t, "source")
		d.put("web", true)
		d.set("web", 4, 1, true) // in shutdown
		h, svc := largeGuest(t, d), vm("web")
		svc.VM.StopTimeout = time.Second
		h.OnPowerOff(func(context.Context, string, error) { t.Error("the exit counts as a forced power-off") })
		outlast(t, func() error { return h.Stop(t.Context(), svc) }, func() { d.set("web", 5, 1, false) })
	})
	t.Run("libvirtd is slow during the exit", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t)
		d := w.libvirtd(t, "source")
		d.put("web", true)
		d.set("web", 4, 1, true) // in shutdown
		h, svc := largeGuest(t, d), vm("web")
		svc.VM.StopTimeout = time.Second
		h.OnPowerOff(func(context.Context, string, error) { t.Error("the exit counts as a forced power-off") })
		w.onceAt("source: get state", 3, hangs)
		outlast(t, func() error { return h.Stop(t.Context(), svc) }, func() { d.set("web", 5, 1, false); w.goOn() })
	})
	t.Run("a guest that ignores the request", func(t *testing.T) {
		t.Parallel()
		d := newWorld(t).libvirtd(t, "source")
		d.put("web", true)
		h, svc := largeGuest(t, d), vm("web")
		svc.VM.StopTimeout = time.Second
		ctx, cancel := context.WithTimeoutCause(t.Context(), 5*time.Minute, errors.New("the stop has waited for the memory"))
		defer cancel()
		if err := h.Stop(ctx, svc); err != nil || d.runs("web") {
			t.Errorf("Stop = %v", err)
		}
	})
}
