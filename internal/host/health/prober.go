package health

import (
	"context"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// Prober runs checks and probes. An error means that there is no result.
type Prober interface {
	// Check checks the VMs of a request. It may overrun the request's timeout only briefly.
	Check(ctx context.Context, req readiness.Request) (readiness.Report, error)
	// Probe probes a target, or waits for a probe of the same need that is already running. A probe that
	// does not return within the timeout results in a Hung problem.
	Probe(ctx context.Context, t readiness.Target, timeout time.Duration) (Result, error)
}

// Result is the outcome of a probe.
type Result struct {
	Problem     *readiness.Problem `json:",omitempty"` // nil if the need is met
	Outstanding time.Duration      `json:",omitempty"` // how long the probe has hung; 0 if it has returned
}

// Local is the Prober that works in this process. It abandons calls that hang.
type Local struct {
	CheckVMs    func(context.Context, readiness.Request) readiness.Report
	ProbeTarget func(context.Context, readiness.Target) *readiness.Problem
	Examine     func(context.Context) (cluster.Examination, error) // the checks of cmand doctor

	mu          sync.Mutex
	outstanding map[cluster.Need]*flight
}

// flight is one run of a probe.
type flight struct {
	began   time.Time
	done    chan struct{}
	problem *readiness.Problem // valid once done is closed
}

// Check implements Prober.
func (l *Local) Check(ctx context.Context, req readiness.Request) (readiness.Report, error) {
	return l.CheckVMs(ctx, req), nil
}

// Probe implements Prober. If it waited for a probe that was already running and that probe failed, it
// probes again, because the fault may have been repaired in the meantime.
func (l *Local) Probe(ctx context.Context, t readiness.Target, timeout time.Duration) (Result, error) {
	var earlier *readiness.Problem
	for limit := time.After(timeout); ; {
		f, joined := l.join(context.WithoutCancel(ctx), t)
		select {
		case <-f.done:
			if f.problem == nil || !joined || earlier != nil {
				return Result{Problem: f.problem}, nil
			}
			earlier = f.problem
		case <-ctx.Done():
			return Result{}, context.Cause(ctx)
		case <-limit:
			if earlier != nil {
				return Result{Problem: earlier}, nil
			}
			return Result{&readiness.Problem{Need: t.Need, Cause: cluster.CauseHang, Severity: cluster.Hung, Text: t.String() + " does not respond"}, time.Since(f.began)}, nil
		}
	}
}

// join returns the outstanding probe of the target's need. It starts one if there is none.
func (l *Local) join(ctx context.Context, t readiness.Target) (_ *flight, joined bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.outstanding[t.Need]; f != nil {
		return f, true
	}
	if l.outstanding == nil {
		l.outstanding = map[cluster.Need]*flight{}
	}
	f := &flight{began: time.Now(), done: make(chan struct{})}
	l.outstanding[t.Need] = f
	go func() {
		f.problem = l.ProbeTarget(ctx, t)
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.outstanding, t.Need)
		close(f.done)
	}()
	return f, false
}
