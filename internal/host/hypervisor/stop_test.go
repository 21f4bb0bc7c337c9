package hypervisor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// A guest that is still booting misses the first requests. A repeated request that
// fails does not cut the timeout short.
func TestShutdownRequestIsRepeated(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	d.put("web", true)
	w.onceAt("source: shut down", 2, fails)
	h := d.host(t)
	c := h.all()[0]
	c.limits.ask, c.limits.button = defaultLimits.ask, 20*time.Millisecond
	h.OnPowerOff(func(_ context.Context, _ string, cause error) { t.Errorf("forced power-off: %v", cause) })
	svc := vm("web")
	svc.VM.StopTimeout = time.Minute
	stopped := make(chan error, 1)
	go func() { stopped <- h.Stop(t.Context(), svc) }()
	eventually(t, "three requests", func() error {
		if w.taken("source: shut down") < 3 {
			return errors.New("too few")
		}
		return nil
	})
	d.put("web", false)
	if err := <-stopped; err != nil || d.runs("web") || w.taken("source: destroy") > 0 {
		t.Errorf("Stop = %v after %v; want a graceful shutdown", err, w.steps())
	}
}

func TestForcedPowerOffIsReported(t *testing.T) {
	d := newWorld(t).libvirtd(t, "source")
	d.put("web", true)
	h := d.host(t)
	h.limits.ask, h.limits.destroy = defaultLimits.ask, defaultLimits.destroy
	reported := ""
	h.OnPowerOff(func(_ context.Context, service string, cause error) { reported += service + ": " + cause.Error() })
	svc := vm("web")
	svc.VM.StopTimeout = time.Second
	if err := h.Stop(t.Context(), svc); err != nil || !strings.HasPrefix(reported, "vm:web: ") {
		t.Errorf("Stop = %v and reported %q; want a forced power-off of vm:web", err, reported)
	}
}

// Each guest ignores its power button, so its stop ends only when the wait does.
func TestStopWaitsWhileTheGuestWrites(t *testing.T) {
	const timeout, long = 500 * time.Millisecond, 1500 * time.Millisecond
	for name, c := range map[string]struct {
		writes                    uint32
		permitted, limit, atLeast time.Duration
	}{
		"a silent guest":    {0, time.Hour, time.Hour, timeout},
		"a shutdown begins": {1, long, time.Hour, 2 * timeout},
		"the longest wait":  {1, time.Hour, long, long},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newWorld(t).libvirtd(t, "source")
			d.put("web", true)
			d.mu.Lock()
			d.domains["web"].writes = c.writes
			d.mu.Unlock()
			h := d.host(t)
			h.limits.ask, h.limits.destroy = defaultLimits.ask, defaultLimits.destroy
			conn := h.all()[0]
			conn.limits.button, conn.limits.writing = 20*time.Millisecond, c.limit
			var cause error
			h.OnPowerOff(func(_ context.Context, _ string, err error) { cause = err })
			svc := vm("web")
			svc.VM.StopTimeout = timeout
			began := time.Now()
			err := h.Stop(cluster.WithOrders(t.Context(), cluster.Orders{MayWait: func() bool { return time.Since(began) < c.permitted }}), svc)
			if took := time.Since(began); err != nil || took < c.atLeast || cause == nil || !strings.Contains(cause.Error(), "timed out after") {
				t.Errorf("Stop = %v after %v, with the cause %v; want a forced power-off after at least %v", err, took, cause, c.atLeast)
			}
		})
	}
}

func TestDestroyIsReportedOnce(t *testing.T) {
	h, reports := driver(t), 0
	h.OnPowerOff(func(context.Context, string, error) { reports++ })
	if err := errors.Join(h.Destroy(t.Context(), "test"), h.Destroy(t.Context(), "test")); err != nil || reports != 1 {
		t.Errorf("two calls of Destroy = %v with %d reports; want 1", err, reports)
	}
}

// The first request reaches a real guest before its kernel has started.
func TestStopDuringBoot(t *testing.T) {
	prereq.Long(t)
	h := newHosts(t)
	here := h.open(t)
	g := h.guest(t, "web", 256, 0, true)
	g.svc.VM.StopTimeout = 2 * time.Minute
	if err := errors.Join(here.Start(t.Context(), g.svc, g.definition), here.Stop(t.Context(), g.svc)); err != nil {
		t.Fatal(err)
	}
	if m := wantState(t, here, "web", "shut off"); m.Reason != "shutdown" {
		t.Errorf("the VM was %s; want a graceful shutdown", m.Reason)
	}
}
