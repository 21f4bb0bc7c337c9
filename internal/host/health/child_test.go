package health

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

func TestMain(m *testing.M) {
	if len(os.Args) != 2 || os.Args[1] != "child" {
		os.Exit(m.Run())
	}
	l := &Local{ProbeTarget: func(_ context.Context, t readiness.Target) *readiness.Problem {
		if t.Path == "crash" {
			panic("crashed")
		}
		return &readiness.Problem{Text: strconv.Itoa(os.Getpid())}
	}}
	if l.Serve(context.Background(), os.Stdin, os.Stdout) != nil {
		os.Exit(1)
	}
}

func TestOneProcessUntilItDies(t *testing.T) {
	c := NewChild(func() *exec.Cmd { return exec.Command("/proc/self/exe", "child") }, slog.New(slog.DiscardHandler))
	pid := func() string {
		r, err := c.Probe(t.Context(), readiness.Target{}, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		return r.Problem.Text
	}
	first := pid()
	if again := pid(); again != first {
		t.Errorf("the probes ran in processes %s and %s", first, again)
	}
	if _, err := c.Probe(t.Context(), readiness.Target{Path: "crash"}, time.Minute); err == nil || !strings.Contains(err.Error(), "crashed") {
		t.Errorf("a probe that crashes: %v", err)
	}
	if pid() == first {
		t.Error("the process was not replaced")
	}
}

func TestChildEndsWithItsInput(t *testing.T) {
	if err := exec.Command("/proc/self/exe", "child").Run(); err != nil {
		t.Error(err)
	}
}

// unkillableChild returns a Child whose processes exit only with the test, and their count.
// Their probes of /images hang. If frozen is set, they answer nothing.
func unkillableChild(t *testing.T, frozen bool) (*Child, *atomic.Int32) {
	var processes atomic.Int32
	c := &Child{log: slog.New(slog.DiscardHandler), run: func(_ context.Context, requests io.Reader, stdout io.Writer) error {
		processes.Add(1)
		l := &Local{ProbeTarget: func(_ context.Context, target readiness.Target) *readiness.Problem {
			if target.Need == images {
				<-t.Context().Done()
			}
			return nil
		}}
		if !frozen {
			go l.Serve(t.Context(), requests, stdout)
		}
		<-t.Context().Done()
		return nil
	}}
	return c, &processes
}

func TestStuckProcessIsNoHungStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, processes := unkillableChild(t, true)
		for i := range 2 * maxChildren {
			if r, err := c.Probe(t.Context(), readiness.Target{Need: images}, time.Second); r.Problem != nil || err == nil || errors.Is(err, errStuck) != (i < maxChildren) {
				t.Errorf("probe %d = %v, %v", i, r.Problem, err)
			}
		}
		if n := processes.Load(); n != maxChildren {
			t.Errorf("%d processes; want %d", n, maxChildren)
		}
	})
}

func TestLongHangReplacesTheProcessOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, processes := unkillableChild(t, false)
		for range 100 {
			if r, err := c.Probe(t.Context(), readiness.Target{Need: images}, probeTimeout); err != nil || severityOf(r.Problem) != cluster.Hung {
				t.Fatalf("probe of the hung mount = %v, %v", r.Problem, err)
			}
			if r, err := c.Probe(t.Context(), readiness.Target{Need: spare}, probeTimeout); err != nil || r.Problem != nil {
				t.Fatalf("probe of another mount = %v, %v", r.Problem, err)
			}
		}
		if n := processes.Load(); n != 2 {
			t.Errorf("%d processes; want 2", n)
		}
	})
}

func TestProbeAfterRepairIgnoresEarlierProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		l := &Local{ProbeTarget: func(context.Context, readiness.Target) *readiness.Problem {
			if repaired.Load() {
				return nil
			}
			time.Sleep(3 * time.Second)
			return &readiness.Problem{Severity: cluster.Blocker}
		}}
		for _, repair := range []bool{false, true} {
			go l.Probe(t.Context(), readiness.Target{}, time.Minute)
			time.Sleep(time.Second / 2)
			repaired.Store(repair)
			got, err := l.Probe(t.Context(), readiness.Target{}, 5*time.Second)
			if ok := got.Problem == nil; err != nil || ok != repair || got.Outstanding != 0 {
				t.Errorf("repaired %v: %+v, %v", repair, got, err)
			}
			time.Sleep(time.Minute)
		}
	})
}
